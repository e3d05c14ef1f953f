package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"

	"sierradb/core/actor"
	"sierradb/internal/testkit/servertest"
)

// size compares the archive with the compressed export of the same events.
func (a *archiving) size(ctx context.Context) (string, error) {
	zstd, err := exec.LookPath("zstd")
	if err != nil {
		return "Not measured: the program `zstd` is not in PATH.\n", nil
	}
	t, err := a.newTarget()
	if err != nil {
		return "", err
	}
	c, err := a.startNodes(ctx, 1, a.shippingTo(t)...)
	if err != nil {
		return "", err
	}
	s, events := c.nodes[0], a.packStreams*packStreamEvents
	payloads := 0
	_, err = a.packDataset(counted(order, &payloads)).store(ctx, s)
	if err != nil {
		return "", err
	}
	exported, err := a.compressedExport(ctx, s, zstd)
	if err != nil {
		return "", err
	}
	if err := errors.Join(t.await(ctx, s, events), s.stop()); err != nil {
		return "", err
	}
	stored, err := t.bytes(ctx)
	each := func(bytes int64) float64 { return float64(bytes) / float64(events) }
	return fmt.Sprintf("Bytes for each of %s events:\n\n"+
		"| payload | archive | `zstd -3` of the export | ratio |\n| ---: | ---: | ---: | ---: |\n"+
		"| %.0f | %.1f | %.1f | %.2f |\n", thousands(float64(events)),
		each(int64(payloads)), each(stored), each(exported), each(stored)/each(exported)), err
}

// counted adds the length of each payload to a sum.
func counted(payload payloadMaker, sum *int) payloadMaker {
	return func(r *actor.Rand) string {
		p := payload(r)
		*sum += len(p)
		return p
	}
}

// compressedExport returns the size of a server's export after zstd -3.
func (a *archiving) compressedExport(ctx context.Context, s *server, zstd string) (int64, error) {
	var complaints strings.Builder
	export := exec.CommandContext(ctx, a.binary, "export", "--plain", "--address", s.addr)
	export.Env = servertest.Environ()
	export.Stderr = &complaints
	lines, err := export.StdoutPipe()
	if err == nil {
		err = export.Start()
	}
	if err != nil {
		return 0, err
	}
	compress := exec.CommandContext(ctx, zstd, "-3", "--stdout")
	compress.Stdin = lines
	compressed, err := compress.Output()
	// If zstd has failed, nobody reads what the export still writes.
	if err := errors.Join(err, lines.Close(), export.Wait()); err != nil {
		return 0, fmt.Errorf("sierradb export | zstd: %w: %s", err, &complaints)
	}
	return int64(len(compressed)), nil
}
