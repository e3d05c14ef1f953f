package servertest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// A Patch gives a server that is built for a trial what no user's server should have, such as a slow disk. The files
// of the module stay as they are.
type Patch struct {
	File   string            // below the root of the module
	Edits  map[string]string // what replaces some texts, each of which must be there once
	Source string            // of a further file in the same package
}

// Overlay writes a patched file into dir, and returns the path for go build -overlay. base is an overlay to begin with,
// or "".
func (p Patch) Overlay(ctx context.Context, dir, base string) (string, error) {
	root, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}").Output()
	if err != nil {
		return "", fmt.Errorf("find the source of the server: %w", err)
	}
	overlay := struct{ Replace map[string]string }{make(map[string]string)}
	if base != "" {
		list, err := os.ReadFile(base)
		if err == nil {
			err = json.Unmarshal(list, &overlay)
		}
		if err != nil {
			return "", fmt.Errorf("read the overlay %s: %w", base, err)
		}
	}
	file := filepath.Join(strings.TrimSpace(string(root)), p.File)
	from, replaced := overlay.Replace[file]
	if !replaced {
		from = file
	}
	text, err := os.ReadFile(from)
	if err != nil {
		return "", fmt.Errorf("patch the server: %w", err)
	}
	for old, replacement := range p.Edits {
		if n := bytes.Count(text, []byte(old)); n != 1 {
			return "", fmt.Errorf("patch the server: %s has %q %d times, expected once", p.File, old, n)
		}
		text = bytes.Replace(text, []byte(old), []byte(replacement), 1)
	}
	if dir, err = os.MkdirTemp(dir, "patch-"); err != nil {
		return "", fmt.Errorf("patch the server: %w", err)
	}
	patched := filepath.Join(dir, "patched")
	added := filepath.Join(dir, "added")
	path := filepath.Join(dir, "overlay.json")
	overlay.Replace[file], overlay.Replace[strings.TrimSuffix(file, ".go")+"_patch.go"] = patched, added
	list, err := json.Marshal(overlay)
	if err = errors.Join(err, os.WriteFile(path, list, 0o600), os.WriteFile(added, []byte(p.Source), 0o600),
		os.WriteFile(patched, text, 0o600)); err != nil {
		return "", fmt.Errorf("patch the server: %w", err)
	}
	return path, nil
}
