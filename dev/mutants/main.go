// Command mutants builds bugs in: it writes an overlay for the go command, in
// which all planted bugs of sim/mutants stand behind switches, and prints its
// name. Run it in the root of the module.
//
//	go build -overlay $(go run ./dev/mutants) -o bin/simrun-mutants ./cmd/simrun
//	go test -overlay $(go run ./dev/mutants) ./core/bucket
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"sierradb/sim/mutants"
)

func main() {
	name, err := write(".", filepath.Join("bin", "mutants"))
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(1)
	}
	fmt.Println(name)
}

// write puts the overlay for the module at root into a folder and returns the name
// of the file that the go command takes.
func write(root, dir string) (string, error) {
	files, err := mutants.Overlay(os.DirFS(root))
	if err != nil {
		return "", err
	}
	replace := make(map[string]string)
	for name, text := range files {
		// With another ending, ./... does not take it for a package.
		source, err := filepath.Abs(filepath.Join(dir, name+".txt"))
		if err != nil {
			return "", err
		}
		original, err := filepath.Abs(filepath.Join(root, name))
		if err != nil {
			return "", err
		}
		replace[original] = source
		if err := save(source, []byte(text)); err != nil {
			return "", err
		}
	}
	list, err := json.MarshalIndent(map[string]any{"Replace": replace}, "", "\t")
	if err != nil {
		return "", err
	}
	name := filepath.Join(dir, "overlay.json")
	return name, save(name, list)
}

// save writes a file unless it is there: another build may be reading it.
func save(name string, text []byte) error {
	if old, err := os.ReadFile(name); err == nil && bytes.Equal(old, text) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return os.WriteFile(name, text, 0o644)
}
