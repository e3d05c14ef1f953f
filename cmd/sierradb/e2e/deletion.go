package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"

	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// Secret is the payload of the event that is erased. It does not compress, so a packed file may have it as it is.
const Secret = "q7Zr2-Kv9xW+4hTn/Bd8mYc"

var OneBucket = []string{"--set", "bucket.count=1", "--set", "segment.size_bytes=64KiB"}

// Holders returns the files below a directory that have the secret, as they are or unpacked.
func Holders(t *testing.T, dir string) (names []string) {
	t.Helper()
	files, err := vfs.OpenOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		for _, view := range []vfs.FS{files, packed.FS(files)} {
			if err != nil || d.IsDir() {
				break
			}
			var data []byte
			if data, err = vfs.ReadFile(view, name, 1<<30); bytes.Contains(data, []byte(Secret)) {
				names = append(names, name)
			}
		}
		if errors.Is(err, vfs.ErrNotExist) {
			return nil // the server has removed it since
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return slices.Compact(names)
}

// WantSecretIn wants the secret in just some files of a directory, and that verify --deleted names them.
func WantSecretIn(t *testing.T, dir, position string, want ...string) {
	t.Helper()
	if got := Holders(t, dir); !slices.Equal(got, want) {
		t.Fatalf("%s has the erased event in %v, want %v", dir, got, want)
	}
	code, stdout, stderr := RunTool(t, "verify", "--dir", dir, "--deleted", position, "--json")
	var result struct{ Deleted []struct{ File string } }
	if err := json.Unmarshal([]byte(stdout), &result); err != nil || (code == 0) != (want == nil) {
		t.Fatalf("verify of %s: exit code %d, %v\n%s%s", dir, code, err, stdout, stderr)
	}
	for _, name := range want {
		if !slices.Contains(result.Deleted, struct{ File string }{name}) {
			t.Errorf("verify of %s does not name %s: %s", dir, name, stdout)
		}
	}
}

// TellSecret appends the secret between other events, and returns the id of its event.
func TellSecret(t *testing.T, c *Conn) (id string) {
	t.Helper()
	c.Must(t, "EAPPEND", "user-1", "Joined")
	v, _ := c.Must(t, "EAPPEND", "user-1", "Confided", "PAYLOAD", Secret).Get("event_id")
	for i := range 20 {
		c.Must(t, "EAPPEND", fmt.Sprint("user-", i%2+1), "Chatted", "PAYLOAD", strings.Repeat("x", 4000))
	}
	return v.Text()
}

func Erase(t *testing.T, c *Conn, id string) (position string) {
	t.Helper()
	v, _ := c.Must(t, "EERASE", id).Get("position")
	return v.Text()
}

// IsDeleted asks whether all nodes are done, and returns the whole reply, too.
func IsDeleted(t *testing.T, c *Conn, position string, options ...string) (bool, string) {
	t.Helper()
	reply := c.Must(t, append([]string{"EDELETED", position}, options...)...)
	v, _ := reply.Get("done")
	done, _ := v.Bool()
	return done, reply.String()
}

func AwaitDeleted(t *testing.T, c *Conn, position string, options ...string) {
	t.Helper()
	Eventually(t, "all nodes are done", func() bool {
		done, _ := IsDeleted(t, c, position, options...)
		return done
	})
}

// WantProofOfNothing wants the proof at once from a store in which nothing is deleted.
func WantProofOfNothing(t *testing.T, c *Conn) {
	t.Helper()
	end, _ := c.Must(t, "EPREAD", "*", "FROM", "LATEST", "COUNT", "0").Get("position")
	if done, reply := IsDeleted(t, c, end.Text(), "NOW"); !done {
		t.Fatalf("with nothing deleted: %s", reply)
	}
}
