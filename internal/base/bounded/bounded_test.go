package bounded

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"
)

func TestReadFile(t *testing.T) {
	t.Chdir(t.TempDir())
	if _, err := ReadFile("file", 3); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file gives %v", err)
	}
	for content, want := range map[string]string{"": "<nil>", "abc": "<nil>", "abcd": "file: it is larger than 3 bytes"} {
		if err := os.WriteFile("file", []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := ReadFile("file", 3)
		if !strings.HasSuffix(fmt.Sprint(err), want) || err == nil && (got == nil || string(got) != content) {
			t.Errorf("%q is read as %q, %v", content, got, err)
		}
	}
}

func TestReadAll_Endless(t *testing.T) {
	if _, err := ReadAll(rand.Reader, "the input", 64<<10); fmt.Sprint(err) != "read the input: it is larger than 64KiB" {
		t.Errorf("an endless input gives %v", err)
	}
}
