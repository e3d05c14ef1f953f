package bucket_test

import (
	"bytes"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/segment"
	"sierradb/vfs"

	"pgregory.net/rapid"
)

// earlyRolls lets some entries begin a segment although the last one is not full.
type earlyRolls struct{ actor.NoHooks }

func (earlyRolls) BuggifyFor(_ string, key uint64) bool { return key%5 == 0 }

// TestReplicas_SameBytes gives one log to several replicas: each gets it in other batches, has
// entries of deposed leaders in between, reserves other space and starts again at other times. Up
// to the last frame their segments are the same.
func TestReplicas_SameBytes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const n = 40
		s := newScript(rapid.Uint64Range(0, 99).Draw(t, "script"), nil)
		var log []segment.Entry
		for i := uint64(1); i <= n; i++ {
			log = append(log, s.txn(2*i, i, i-1, 1, rapid.SampledFrom([]int{0, 100, 700, 1500}).Draw(t, "size")))
		}
		var want map[string][]byte
		for range 3 {
			got := replicate(t, log)
			if want == nil {
				want = got
			}
			if len(got) != len(want) {
				t.Fatalf("%d segments and %d", len(got), len(want))
			}
			for name, data := range want {
				if !bytes.Equal(got[name], data) {
					t.Fatalf("%s differs", name)
				}
			}
		}
	})
}

// replicate writes a log as a follower does, and returns the segments without the zeros at their
// end.
func replicate(t *rapid.T, log []segment.Entry) map[string][]byte {
	fs := vfs.NewMem(vfs.MemOptions{})
	o := options
	o.Voters, o.Hooks = 3, earlyRolls{}
	b, err := bucket.Open(fs, dir, o)
	must(t, err)
	for b.LastIndex() < uint64(len(log)) {
		last := b.LastIndex()
		next := log[last:min(len(log), int(last)+rapid.IntRange(1, 9).Draw(t, "batch"))]
		term := next[len(next)-1].Term
		must(t, b.SaveState(segment.State{Term: term}, true))
		if n := rapid.IntRange(-3, 6).Draw(t, "lost entries"); n > 0 {
			// The leader before wrote more, which nobody committed.
			lost := newScript(uint64(n), log[:last]).batch(last+1, n, 600)
			for i := range lost {
				lost[i].Term = next[0].Term - 1
			}
			must(t, b.Append(lost))
			syncAll(t, fs, b)
		}
		must(t, b.Append(next))
		syncAll(t, fs, b)
		if rapid.Bool().Draw(t, "restart") {
			must(t, b.Close())
			b, err = bucket.Open(fs, dir, o)
			must(t, err)
		}
		for i := b.Applied(); i < b.LastIndex(); i++ {
			must(t, b.Apply(log[i]))
		}
	}
	files := map[string][]byte{}
	for _, name := range fs.Names() {
		data, err := fs.ReadFile(name)
		must(t, err)
		data = bytes.TrimRight(data, "\x00")
		if name != state && len(data) > 0 {
			files[name] = data
		}
	}
	return files
}
