package runner

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/vfs"
)

// TestRunner_LogBarriers shows that only the barriers of logs are counted.
func TestRunner_LogBarriers(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	file, err := fs.Open("log", vfs.Write|vfs.Create)
	if err != nil {
		t.Fatal(err)
	}
	r := New(fs, actor.NewRand(1), actor.NoHooks{}, func(why string) { t.Error(why) })
	defer r.Close()
	done := make(chan error)
	for _, role := range []actor.Role{actor.Replica, actor.Journal, actor.Session} {
		r.Add(actor.ID{Role: role}, &syncer{file: file, got: done})
		r.Post(actor.ID{Role: role}, actor.Event{Kind: ping})
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	if onLoops, onGoroutines := r.LogBarriers(); onLoops != 0 || onGoroutines != 2 {
		t.Errorf("%d barriers have run on loops and %d on goroutines, want 0 and 2", onLoops, onGoroutines)
	}
}
