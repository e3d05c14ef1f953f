package upgrade

import (
	"path/filepath"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/core"
	"sierradb/vfs"
)

// deleteAfterUpgrade erases an event that an old release has stored, which then refuses the directory and its backup.
// Asking for the proof alone raises no format.
func deleteAfterUpgrade(t *testing.T, old []string) {
	s := e2e.LaunchIn(t, old, e2e.FreeAddr(t), filepath.Join(t.TempDir(), "data"), e2e.OneBucket...)
	s.AwaitPing(t)
	id := e2e.TellSecret(t, e2e.Dial(t, s.Addr))
	s.Stop(t)
	out := s.Dir + ".backup"
	e2e.WantTool(t, 0, "copied", "backup", "--dir", s.Dir, out)
	s = s.Restart(t)
	c := e2e.Dial(t, s.Addr)
	e2e.WantProofOfNothing(t, c)
	files, err := vfs.OpenOS(s.Dir)
	if err != nil {
		t.Fatal(err)
	}
	if identity, _, err := core.ReadIdentity(files); err != nil || identity.HasCommitTimes() {
		t.Fatalf("after asking for the proof, the store has format %d: %v", identity.Format, err)
	}
	position := e2e.Erase(t, c, id)
	e2e.AwaitDeleted(t, c, position, "NOW")
	e2e.WantTool(t, 0, "copied", "backup", "--dir", s.Dir, out)
	s.Stop(t)
	for _, dir := range []string{s.Dir, out} {
		e2e.WantSecretIn(t, dir, position)
		e2e.LaunchIn(t, old, e2e.FreeAddr(t), dir).WantEnd(t, 1,
			"the format is not known to this version: it is 3, expected 1")
	}
}
