package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"strconv"

	"sierradb/cmd/process"
)

const (
	// backupRows is the name of the rows that compare a second backup with the first.
	backupRows = "backup"

	backupEvents  = 200     // before the first backup
	backupPayload = 200_000 // bytes of each of them
	backupAdded   = 64      // small events before the second backup
)

// backups measures the bytes that two backups write to one target, and returns the table.
func (b *bench) backups(ctx context.Context, where string) (_ string, err error) {
	dir := filepath.Join(b.dir, backupRows)
	s, err := startSierra(ctx, b.binary, dir, b.settings)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, s.discard()) }()
	payload := make([]byte, backupPayload)
	if _, err := rand.NewChaCha8([32]byte{}).Read(payload); err != nil {
		return "", err
	}
	first, err := b.backUpAfter(ctx, s, dir, backupEvents, string(payload))
	if err != nil {
		return "", err
	}
	second, err := b.backUpAfter(ctx, s, dir, backupAdded, "small")
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("`%s` on %s.\n\n"+
		"| backup | bytes written | over the first |\n| --- | ---: | ---: |\n"+
		"| the first, of %d large events | %s | 1 |\n| the second, after %d small events | %s | %.4f |\n",
		b.command, where, backupEvents, thousands(first), backupAdded, thousands(second), second/first), nil
}

// backUpAfter appends some events, backs the server up, and returns how many bytes the tool says that it has written.
func (b *bench) backUpAfter(ctx context.Context, s *server, dir string, events int, payload string) (float64, error) {
	for i := range events {
		if _, err := process.Ask(s.addr, "EAPPEND", "stream-"+strconv.Itoa(i), "Bench", "PAYLOAD", payload); err != nil {
			return 0, err
		}
	}
	cmd := exec.CommandContext(ctx, b.binary, "backup", "--json", "--dir", filepath.Join(dir, "data"),
		filepath.Join(dir, "copy"))
	cmd.Env = process.Environ()
	out, err := cmd.Output()
	if err != nil {
		return 0, fmt.Errorf("sierradb backup: %w", err)
	}
	var result struct {
		Bytes float64 `json:"bytes"`
	}
	err = json.Unmarshal(out, &result)
	return result.Bytes, err
}
