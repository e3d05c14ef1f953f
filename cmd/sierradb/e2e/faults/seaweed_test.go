package faults

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/servertest"
	"sierradb/internal/testkit/testenv"
)

// seaweed is an S3 server on loopback. It has the bucket "events", and the users "writer" and "reader".
type seaweed struct {
	addr  string
	filer string // the URL under which it shows its buckets as folders
}

func startSeaweed(t *testing.T) seaweed {
	t.Helper()
	weed, err := exec.LookPath(cmp.Or(os.Getenv("SIERRADB_E2E_WEED"), "weed"))
	if err != nil {
		testenv.Missing(t, "SeaweedFS is not installed (seaweedfs in conda-forge): %v", err)
	}
	users := fmt.Sprintf(`{"identities": [
		{"name": "writer", "credentials": [{"accessKey": "writer", "secretKey": %[1]q}],
			"actions": ["Read", "List", "Write"]},
		{"name": "reader", "credentials": [{"accessKey": "reader", "secretKey": %[1]q}],
			"actions": ["Read", "List"]}]}`, e2e.S3Secret)
	server, err := servertest.StartSeaweed(t.Context(), weed, t.TempDir(), "events", users)
	if err != nil {
		t.Fatalf("SeaweedFS does not start: %v", err)
	}
	t.Cleanup(server.Kill)
	return seaweed{addr: server.Address, filer: server.Buckets}
}

// download copies all objects below a prefix, which begins with the bucket, into an existing directory.
func (w seaweed) download(ctx context.Context, prefix, dir string) error {
	var folder struct {
		Entries []struct {
			FullPath string
			Mode     os.FileMode
		}
	}
	data, err := servertest.Request(ctx, http.MethodGet, w.filer+prefix+"/?limit=1000", "")
	if err == nil {
		err = json.Unmarshal(data, &folder)
	}
	for _, e := range folder.Entries {
		name := path.Base(e.FullPath)
		from, to := prefix+"/"+name, filepath.Join(dir, name)
		if e.Mode.IsDir() {
			err = errors.Join(err, os.Mkdir(to, 0o700), w.download(ctx, from, to))
			continue
		}
		data, getErr := servertest.Request(ctx, http.MethodGet, w.filer+from, "")
		err = errors.Join(err, getErr, os.WriteFile(to, data, 0o600))
	}
	return err
}
