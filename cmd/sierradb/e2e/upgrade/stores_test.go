package upgrade

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
)

// TestStores opens the stores that a release has written, and wants all that the release itself read of them.
func TestStores(t *testing.T) {
	t.Parallel()
	for _, name := range sampleNames {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantWhole(t, unpack(t, name))
		})
	}
	t.Run("format4 after a power cut", func(t *testing.T) {
		t.Parallel()
		s := unpack(t, "format4")
		eraseUnsynced(t, s.dirs[0], s.want)
		wantWhole(t, s)
	})
	for _, c := range []struct{ name, from string }{
		{"format1", "data"}, {"format5", "backup"}, {"format6", "backup"}, {"format6", "archive"},
		{"format7", "backup"}, {"format7", "archive"}, {"format8", "backup"}, {"format8", "archive"},
		{"archive-0.8.0", "archive"}, {"archive-0.11.0", "archive"},
	} {
		t.Run(c.name+" from its "+c.from, func(t *testing.T) {
			t.Parallel()
			s := unpack(t, c.name)
			from := beside(s.dirs[0], c.from)
			s.dirs[0] = filepath.Join(t.TempDir(), "data")
			e2e.WantTool(t, 0, "no corruption", "verify", "--dir", from)
			e2e.WantTool(t, 0, "copied", "restore", from, s.dirs[0])
			wantWhole(t, s)
		})
	}
}

// wantWhole verifies a store, reads it at each stage of its upgrade, works with it, and verifies it again.
func wantWhole(t *testing.T, s *sample) {
	t.Helper()
	s.verify(t, thisRelease)
	s.start(t, thisRelease)
	s.wantContents(t, "at the first start")
	s.awaitUpgrade(t)
	s.wantContents(t, "with the new index")
	s.stop(t)
	s.wantNewFiles(t)
	s.start(t, thisRelease)
	s.wantContents(t, "after a restart")
	s.wantJobs(t)
	s.wantAppends(t)
	s.stop(t)
	s.verify(t, thisRelease)
}

// TestStores_ArchiveGoesOn starts a server on a store and the archive that a release has left. The server must take
// the lease, if there is one, and continue that archive.
func TestStores_ArchiveGoesOn(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"format6", "format7", "format8", "archive-0.8.0", "archive-0.11.0"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := unpack(t, name)
			archive := beside(s.dirs[0], "archive")
			s.settings = append(s.settings, "--set", "backup.to="+archive, "--set", "backup.interval_ms=200")
			s.start(t, thisRelease)
			s.awaitUpgrade(t)
			e2e.TellNext(t, s.nodes[0], 0)
			awaitShipped(t, s.nodes[0])
			s.want = readStore(t, e2e.Connect(t, s.nodes[0]), s.want)
			s.stop(t)
			if archives, _ := filepath.Glob(filepath.Join(archive, "*", "points")); len(archives) != 1 {
				t.Fatalf("the server has begun another archive: %q", archives)
			}
			s.dirs[0], s.settings = filepath.Join(t.TempDir(), "data"), storeSettings()
			e2e.WantTool(t, 0, "copied", "restore", archive, s.dirs[0])
			s.start(t, thisRelease)
			s.wantContents(t, "after the restore")
		})
	}
}

// TestStores_Erasure erases an event of an old format from a store, and from a backup that was taken in that format.
func TestStores_Erasure(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"format1", "format5"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := unpack(t, name)
			events := slices.Concat(s.want.Events...)
			slices.Reverse(events) // older events may be in packed segments
			secret := events[slices.IndexFunc(events, func(e client.Event) bool { return e.Stream == "user-5" })]
			dir, backup := s.dirs[0], beside(s.dirs[0], "backup")
			wantPayload := func(want bool) {
				t.Helper()
				for _, dir := range []string{dir, backup} {
					has := slices.ContainsFunc(segmentsOf(dir), func(name string) bool {
						return bytes.Contains(readFile(t, name), secret.Payload)
					})
					if has != want {
						t.Fatalf("%s has the payload: %t", dir, has)
					}
				}
			}
			e2e.WantTool(t, 0, "copied", "backup", "--dir", dir, backup)
			wantPayload(true)
			s.start(t, thisRelease)
			c := e2e.Dial(t, s.nodes[0].Addr)
			position := e2e.Erase(t, c, secret.ID.String())
			e2e.AwaitDeleted(t, c, position, "NOW")
			e2e.WantTool(t, 0, "copied", "backup", "--dir", dir, backup)
			s.stop(t)
			wantPayload(false)
			for _, dir := range []string{dir, backup} {
				e2e.WantTool(t, 0, "no corruption", "verify", "--dir", dir, "--deleted", position)
			}
		})
	}
}

func segmentsOf(dir string) []string {
	names, _ := filepath.Glob(filepath.Join(dir, "buckets", "*", "*.seg")) // it fails only for an invalid pattern
	return names
}

// eraseUnsynced zeroes the payloads in the segments that the journal has, too: those writes were never synced there.
func eraseUnsynced(t *testing.T, dir string, want e2e.StoreContents) {
	t.Helper()
	journal := readFile(t, filepath.Join(dir, "journal"))
	erased := 0
	for _, name := range segmentsOf(dir) {
		b := readFile(t, name)
		for _, events := range want.Events {
			for _, e := range events {
				if at := bytes.Index(b, e.Payload); len(e.Payload) > 0 && at >= 0 &&
					bytes.Contains(journal, e.Payload) {
					clear(b[at:][:len(e.Payload)])
					erased++
				}
			}
		}
		if err := os.WriteFile(name, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if erased == 0 {
		t.Fatal("the journal has no event")
	}
}

func readFile(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
