package backup_test

import (
	"errors"
	"testing"

	"sierradb/internal/recovery/backup"
	"sierradb/vfs"
)

// Where an undo takes the content from that its source has compacted.

// compactedTrim returns a store in which a stream has lost the first two of three events, and a copy from before
// that. The log begins with an event of the stream "b".
func compactedTrim(t *testing.T, stream string) (h *history, older []backup.Source, undo *backup.Undo) {
	h = newHistory(t, 1)
	h.append("b", 1)
	h.append(stream, 3)
	older = h.sources()
	undo = &backup.Undo{Since: h.pause()}
	h.trim(2, stream)
	h.compact()
	return h, older, undo
}

func TestUndo_TakesContentFromAnotherNode(t *testing.T) {
	h, older, undo := compactedTrim(t, "a")
	c := newCluster(t, []int{0, 1})
	for i, fs := range []vfs.FS{h.FS.Clone(), older[0].FS} {
		log := entries(t, fs)[0]
		must(t, c.Nodes[i].Get(0, log, len(log)))
	}
	_, to := restore(t, backup.PlanOptions{Undo: undo}, backUp(t, c.Nodes...)...)
	wantStreams(t, to, map[string]string{"a": "kkk", "b": "k"})
}

func TestUndo_TakesNoContentFromAnotherHistory(t *testing.T) {
	h, _, undo := compactedTrim(t, "a")
	_, fork, _ := compactedTrim(t, "c")
	if e := refusal[*backup.ContentError](t, backup.PlanOptions{Undo: undo, Older: fork}, h.sources()); e.Events != 2 {
		t.Errorf("%+v is lost", e.Lost)
	}
}

// What a source may have, but fails to return, is no loss that an operator has accepted.
func TestUndo_FailsWithAnOlderSource(t *testing.T) {
	h, older, undo := compactedTrim(t, "a")
	cause := errors.New("the mount is gone")
	older[0].FS = vfs.Inject(older[0].FS, vfs.On(vfs.OpOpen).In("*.seg").From(1, vfs.Verdict{Err: cause}))
	_, err := backup.NewPlan(h.sources(), backup.PlanOptions{Undo: undo, Older: older, AcceptLoss: true})
	if !errors.Is(err, cause) {
		t.Errorf("the error is %v", err)
	}
}

// The log has lost the record of an erasure. The event stays erased, although a second older source has it.
func TestUndo_BringsNothingBackThatAnOlderSourceHasErased(t *testing.T) {
	h, older, undo := compactedTrim(t, "a")
	lost := newHistory(t, 1)
	lost.append("b", 1)
	lost.erase(lost.append("a", 2))
	lost.compact()
	_, to := restore(t, backup.PlanOptions{Undo: undo, Older: append(lost.sources(), older...)}, h.sources()...)
	wantStreams(t, to, map[string]string{"a": "kek", "b": "k"})
}

// Only erasures and purges behind the moment of a restore rule out the archive that it has replaced.
func TestUndo_TakesAReplacedArchiveWithLaterTrims(t *testing.T) {
	h := newHistory(t, 1)
	h.append("a", 3)
	since := h.pause()
	h.trim(1, "a")
	moment := h.pause()
	h.append("b", 1)
	h.trim(2, "a")
	archive := h.archived()
	_, first := restore(t, backup.PlanOptions{Until: &backup.Until{Time: moment}, Compact: true}, archive...)
	_, to := restore(t, backup.PlanOptions{Undo: &backup.Undo{Since: since}, Older: archive}, backup.Source{FS: first})
	wantStreams(t, to, map[string]string{"a": "kkk"})
}
