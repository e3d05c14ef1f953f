package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/cmd/process"
)

// s3Secret is the secret key of all users of the S3 server. No output may have it.
const s3Secret = "a-secret-that-nobody-may-see"

// withKeys is a wrapper for launchIn that gives a process the keys of a user, and no others.
func withKeys(user, secret string) []string {
	return []string{"env", "AWS_ACCESS_KEY_ID=" + user, "AWS_SECRET_ACCESS_KEY=" + secret, "AWS_SESSION_TOKEN=",
		"AWS_CA_BUNDLE="}
}

// s3URL is a value of backup.to.
func s3URL(addr, prefix string) string {
	return "s3://" + prefix + "?endpoint=http://" + addr + "&region=here"
}

// seaweed is an S3 server on loopback. It has the bucket "events", and the users "writer" and "reader".
type seaweed struct {
	addr  string
	filer string // the URL under which it shows its buckets as folders
}

func startSeaweed(t *testing.T) seaweed {
	t.Helper()
	weed, err := exec.LookPath(cmp.Or(os.Getenv("SIERRADB_E2E_WEED"), "weed"))
	if err != nil && clientsWanted() {
		t.Fatal(err)
	} else if err != nil {
		t.Skipf("SeaweedFS is not installed (seaweedfs in conda-forge): %v", err)
	}
	dir := t.TempDir()
	users := fmt.Sprintf(`{"identities": [
		{"name": "writer", "credentials": [{"accessKey": "writer", "secretKey": %[1]q}],
			"actions": ["Read", "List", "Write"]},
		{"name": "reader", "credentials": [{"accessKey": "reader", "secretKey": %[1]q}],
			"actions": ["Read", "List"]}]}`, s3Secret)
	if err := os.WriteFile(filepath.Join(dir, "users.json"), []byte(users), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{
		"server", "-dir=" + dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
		"-volume.max=20", "-volume.minFreeSpace=100MiB", "-filer.localSocket=filer.sock",
		"-s3", "-s3.config=users.json", "-s3.localSocket=s3.sock", "-s3.port.iceberg=0",
	}
	addrs := make(map[string]string)
	for _, part := range []string{"master", "volume", "filer", "s3"} {
		for _, flag := range []string{part + ".port", part + ".port.grpc"} {
			addrs[flag] = freeAddr(t)
			_, port, _ := net.SplitHostPort(addrs[flag])
			args = append(args, "-"+flag+"="+port)
		}
	}
	cmd := exec.Command(weed, args...)
	// It would take settings and keys from the user's home and variables.
	cmd.Env = []string{"HOME=" + dir, "TMPDIR=" + dir, "WEED_MASTER_VOLUME_GROWTH_COPY_1=1"}
	p, err := process.Start(cmd, filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()
	// A bucket is a folder of the filer. After its first object, a new server takes no other one for about 15 seconds.
	w := seaweed{addr: addrs["s3.port"], filer: "http://" + addrs["filer.port"] + "/buckets/"}
	err = p.Await(ctx, func() error {
		for range 2 {
			if _, err := request(ctx, http.MethodPut, w.filer+"events/ready", "ready"); err != nil {
				return err
			}
		}
		_, err := request(ctx, http.MethodGet, "http://"+w.addr+"/healthz", "")
		return err
	})
	if err != nil {
		t.Fatalf("SeaweedFS does not start: %v\n%s", err, p.LastWords())
	}
	return w
}

// download copies all objects below a prefix, which begins with the bucket, into an existing directory.
func (w seaweed) download(ctx context.Context, prefix, dir string) error {
	var folder struct {
		Entries []struct {
			FullPath string
			Mode     os.FileMode
		}
	}
	data, err := request(ctx, http.MethodGet, w.filer+prefix+"/?limit=1000", "")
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
		data, getErr := request(ctx, http.MethodGet, w.filer+from, "")
		err = errors.Join(err, getErr, os.WriteFile(to, data, 0o600))
	}
	return err
}

// request returns the body of a successful reply.
func request(ctx context.Context, method, url, body string) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Accept", "application/json")
	reply, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, err
	}
	defer reply.Body.Close()
	if reply.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("%s %s: %s", method, url, reply.Status)
	}
	return io.ReadAll(reply.Body)
}
