package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"sierradb/internal/testkit/servertest"
)

// profileVariable tells a server that was built with profileSource on which address to serve
// profiles.
const profileVariable = "BENCH_PROFILE_ADDRESS"

// profileSource is added to package main of the server, so that its heap can be measured. The regular server has no
// such endpoint.
const profileSource = `package main

import (
	"net/http"
	_ "net/http/pprof"
	"os"
)

func init() {
	if addr := os.Getenv("` + profileVariable + `"); addr != "" {
		go http.ListenAndServe(addr, nil)
	}
}
`

// overlay writes the files for "go build -overlay" that add profileSource to the server, and
// returns the path of the overlay.
func overlay(ctx context.Context, dir string) (string, error) {
	out, err := exec.CommandContext(ctx, "go", "list", "-f", "{{.Dir}}", servertest.Server).Output()
	if err != nil {
		return "", fmt.Errorf("find the source of the server: %w", err)
	}
	added := filepath.Join(strings.TrimSpace(string(out)), "bench_profile.go")
	source := filepath.Join(dir, "profile.go.txt")
	list, err := json.Marshal(map[string]map[string]string{"Replace": {added: source}})
	if err != nil {
		return "", fmt.Errorf("write an overlay: %w", err)
	}
	path := filepath.Join(dir, "overlay.json")
	if err := errors.Join(os.WriteFile(source, []byte(profileSource), 0o600),
		os.WriteFile(path, list, 0o600)); err != nil {
		return "", fmt.Errorf("write an overlay: %w", err)
	}
	return path, nil
}
