package crashenum_test

import (
	"testing"

	"sierradb/sim/crashenum"
	"sierradb/sim/mutants"
)

// TestMutants plants bugs into the bucket and the replica over it, and shows
// that the enumeration of one script finds each of them.
func TestMutants(t *testing.T) {
	scripts := make(map[string]crashenum.Script)
	for _, s := range crashenum.Scripts() {
		scripts[s.Name] = s
	}
	found := func(bug, script string) {
		t.Run(bug, func(t *testing.T) {
			mutants.Plant(t, bug)
			r := crashenum.Run(scripts[script], crashenum.Quick)
			if r.Violation == nil {
				t.Fatalf("it was not found in %d states of script %s", r.States, script)
			}
			t.Logf("%d states: %v", r.States, r.Violation)
		})
	}
	found("skip-syncdir", "create")
	found("recover-without-sync", "create")
	found("no-hardstate", "create")
	found("cut-too-much", "append")
	found("cut-too-little", "append")
	found("skip-crc", "append")
	found("clamp-hint", "bit-flip")
	found("batch-proves-itself", "catch-up")
	found("announced-late", "catch-up")
	found("announced-late", "catch-up-replaces")
	found("promise-is-torn", "bit-flip-promised")
	found("backup-append-unannounced", "backup-appends")
	found("backup-trusts-unsynced", "backup-appends")
	found("backup-extends-unsynced", "backup-appends")
	found("skip-fsync", "replica")
	found("ack-before-sync", "replica")
	found("ignore-sync-error", "replica-fails")
}
