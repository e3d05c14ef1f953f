package repair

import (
	"errors"
	"io"
	"testing"

	"sierradb/vfs"
)

// A plan may repair a later place of a log before it decides to cut the log at an earlier one.
func TestView_CutTakesBackRepairs(t *testing.T) {
	v := &view{FS: vfs.NewMem(vfs.MemOptions{}), files: map[string]*patchedFile{}}
	for _, name := range []string{"cut", "gone"} {
		if err := vfs.WriteFile(v.FS, name, []byte("........")); err != nil {
			t.Fatal(err)
		}
		v.replace(name, piece{off: 2, size: 3, data: []byte("abc")}, false)
		v.replace(name, piece{off: 6, size: 2, data: []byte("de")}, false)
	}
	v.truncate("cut", 4)
	v.discard("gone")
	if _, err := v.Open("gone", vfs.Read); !errors.Is(err, vfs.ErrNotExist) {
		t.Errorf("the discarded file opens with %v", err)
	}
	f, err := v.Open("cut", vfs.Read)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	got := make([]byte, 8)
	if n, err := f.ReadAt(got, 0); string(got[:n]) != "..ab" || !errors.Is(err, io.EOF) {
		t.Errorf("the file has %q, %v", got[:n], err)
	}
}
