package tools

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/node"
)

// TestRepair_NamesWhatItGivesUp corrupts one of five events: one within the log, or the last one.
func TestRepair_NamesWhatItGivesUp(t *testing.T) {
	for corrupt, want := range map[string][]string{
		"payload-2": {"given up: event 2 of partition 0\n",
			`"events":[{"partition_id":0,"first_sequence":2,"last_sequence":2}]`},
		"payload-4": {"given up: the end of bucket 0, with any events of partition 0 from sequence 4 on\n",
			`"ends":[{"partition_id":0,"next_sequence":4}]`},
	} {
		t.Run(corrupt, func(t *testing.T) {
			t.Chdir(t.TempDir())
			db, err := node.Open("db", node.Options{Buckets: 1, Partitions: 1, SegmentSize: 1 << 20})
			if err != nil {
				t.Fatal(err)
			}
			for _, n := range "01234" {
				_, err := db.Append(t.Context(), event.Transaction{
					Key: route.KeyOf("s"), Events: []event.NewEvent{{Stream: "s", Name: "E", Payload: []byte("payload-" + string(n))}},
				})
				if err != nil {
					t.Fatal(err)
				}
			}
			const file = "db/buckets/00000/0000000001.seg"
			closed := db.Close()
			b, err := os.ReadFile(file)
			b = bytes.Replace(b, []byte(corrupt), []byte("destroyed"), 1)
			if err := errors.Join(closed, err, os.WriteFile(file, b, 0o600)); err != nil {
				t.Fatal(err)
			}
			wantRun(t, "repair --dir db --accept-loss", cmdline.ExitCorruption, "would be "+want[0])
			wantRun(t, "repair --dir db --accept-loss --json", cmdline.ExitCorruption, want[1])
			wantRun(t, "repair --dir db --accept-loss --yes", cmdline.ExitOK, "\n"+want[0], "deletions among the lost")
			if again := runTool("repair", "--dir", "db", "--accept-loss"); strings.Contains(again.stdout, "given up") {
				t.Errorf("a second repair says %q", again.stdout)
			}
		})
	}
}

func TestRepair_NamesWhatOnlyARestoreKeeps(t *testing.T) {
	t.Chdir(t.TempDir())
	db, err := node.Open("db", node.Options{Buckets: 1, Partitions: 1, SegmentSize: 1 << 20})
	must(t, err)
	for range 5 {
		_, err := db.Append(t.Context(), event.Transaction{
			Key: route.KeyOf("s"), Events: []event.NewEvent{{Stream: "s", Name: "E"}},
		})
		must(t, err)
	}
	must(t, db.Close())
	wantRun(t, "backup --dir db whole", cmdline.ExitOK)
	wantRun(t, "backup --dir db crashed", cmdline.ExitOK)
	fs, err := openDir("crashed")
	must(t, err)
	id, _, err := core.ReadIdentity(fs)
	must(t, err)
	state, err := inspect.ReadState(fs, id, 0)
	must(t, err)
	behind := segment.EncodeState(segment.Seed(id.Salt, 0, 0), segment.State{Term: state.Term, Commit: state.Commit - 1})
	must(t, os.WriteFile("crashed/"+inspect.StatePath(0), behind, 0o600))
	must(t, os.RemoveAll("db/buckets/00000"))
	for _, flags := range []string{"whole", "crashed", "crashed --json", "crashed --accept-loss --yes"} {
		got := runTool(strings.Fields("repair --dir db --from " + flags)...)
		if strings.Contains(got.stderr, "'sierradb restore' of that source keeps them") == (flags == "whole") {
			t.Errorf("--from %s: %+v", flags, got)
		}
	}
}
