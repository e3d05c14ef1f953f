package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
)

func TestTemporary_RefusesLastingSettings(t *testing.T) {
	f := func(want string, env []string, args ...string) {
		t.Helper()
		got := runWith(env, append([]string{"--temporary"}, args...)...)
		if got.code != cmdline.ExitError || !strings.Contains(got.stderr, want+" can't be set with --temporary") {
			t.Errorf("%v %v: %+v", env, args, got)
		}
	}
	at(t, "production.toml", `dir = "events"`)
	f("--dir: dir", nil, "--dir", "events")
	f("SIERRADB_DIR: dir", []string{"SIERRADB_DIR=events"})
	f("production.toml:1:7: dir", nil, "--config", "production.toml")
	f("cluster.join", nil, "--join", "127.0.0.1:7100")
	f("node.count", nil, "--node-count", "3")
	f("network.cluster_address", nil, "--cluster-address", "127.0.0.1:0")
	f("backup.to", nil, "--set", "backup.to=archive")
	for _, command := range []string{"replace-node", "config"} {
		if got := runWith(nil, command, "--temporary"); got.code != cmdline.ExitUsage {
			t.Errorf("%s: %+v", command, got)
		}
	}
	if entries, err := os.ReadDir("."); err != nil || len(entries) != 1 {
		t.Errorf("the working directory has %v, %v", entries, err)
	}
}

func TestTemporary_Defaults(t *testing.T) {
	at(t)
	f := func(want string, args ...string) {
		t.Helper()
		in, err := parseArgs(args)
		if err != nil {
			t.Fatal(err)
		}
		c, problems := load(in, nil)
		if len(problems) > 0 {
			t.Fatal(problems)
		}
		if got := fmt.Sprint(c.Network.ClientAddress, " ", sizeText(c.Segment.SizeBytes)); got != want {
			t.Errorf("%v: got %s, want %s", args, got, want)
		}
	}
	f("127.0.0.1:0 72MiB", "--temporary")
	f("127.0.0.1:9191 1MiB", "--temporary", "--client-address", "127.0.0.1:9191", "--set", "segment.size_bytes=1MiB")
}

func TestTemporary_SegmentHoldsTheLargestTransaction(t *testing.T) {
	c, _ := newConfig(nil)
	largest := event.Transaction{Events: make([]event.NewEvent, event.EventsMax)}
	payload := make([]byte, c.Limits.CommandBytes/event.EventsMax+1)
	for i := range largest.Events {
		largest.Events[i] = event.NewEvent{Stream: "s", Name: "n", Payload: payload}
	}
	if size, most := segment.BodyMax(&largest), bucket.DataMax(temporarySegmentBytes); size > most {
		t.Errorf("the transaction takes %d bytes, and a segment holds %d", size, most)
	}
}
