package peer

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/google/uuid"

	"sierradb/vfs"
)

// Each process of a directory is accused by a stranger, and goes on. A node that has refused one of them must know the
// next one, also if it has never met an earlier one.
func TestHeed_EachAccusedProcessPassesOnItsMark(t *testing.T) {
	disk := vfs.NewMem(vfs.MemOptions{})
	var accuser notes
	for life := uint64(1); life <= 3; life++ {
		n := startOn(t, 1, life, disk)
		self := n.identity()
		if life > 1 && accuser.refusedCopy(self) == nil {
			t.Errorf("life %d passes for a restart at the node that has refused life %d", life, life-1)
		}
		n.mu.Lock()
		n.hasServed = true
		n.mu.Unlock()
		n.heed(stillRuns(1), &handshake{self: self, other: testIdentity(0), isProven: true}, "127.0.0.1:1")
		accuser = notes{Copies: []refusedCopy{{Node: self.ID, Process: self.process, Reason: stillRuns(1)}}}
		n.Close()
	}
}

// An accusation is what an accused node knows of its accuser, which is node 0 with the process 7.
type accusation struct {
	isProven, isAboutOther, originalRuns bool
	hasServed                            bool
	wasMet, hasCommonPeer, isKnownCopy   bool
}

// heed returns what a node has stored after the accusation, and whether the node has ended.
func (a accusation) heed(t *testing.T) (stored notes, hasEnded bool) {
	disk := vfs.NewMem(vfs.MemOptions{})
	n := startNode(t, 1, func(o *Options) {
		o.Files = disk
		o.OnCopy = func(err error) { hasEnded = errors.Is(err, ErrCopy) }
	})
	defer n.Close()
	h := &handshake{self: n.identity(), other: testIdentity(0), isProven: a.isProven}
	h.other.process = 7
	n.mu.Lock()
	n.hasServed = a.hasServed
	n.notes.Met = map[uuid.UUID]life{h.other.ID: {Process: 6}, testIdentity(2).ID: {Process: 8}}
	if a.wasMet {
		n.notes.Met[h.other.ID] = life{Process: 7}
	}
	if a.isKnownCopy {
		n.notes.Copies = []refusedCopy{{Node: h.other.ID, Process: 7, Reason: stillRuns(0)}}
	}
	n.mu.Unlock()
	if a.hasCommonPeer {
		h.otherPeers = []mark{8}
	}
	accused := uint32(1)
	if a.isAboutOther {
		accused = 2
	}
	reason := refusal(hasRun(accused) + "from another copy of this directory")
	if a.originalRuns {
		reason = stillRuns(accused)
	}
	n.heed(reason, h, "127.0.0.1:1")
	if data, err := disk.Durable(notesName); err == nil && json.Unmarshal(data, &stored) != nil {
		t.Fatalf("the notes are %q", data)
	}
	return stored, hasEnded
}

// A node yields to its own cluster. It yields to a stranger only before it has served, unless that is a known copy.
func TestHeed_EachAccusation(t *testing.T) {
	for n := range 1 << 7 {
		has := func(bit int) bool { return n>>bit&1 == 1 }
		a := accusation{has(0), has(1), has(2), has(3), has(4), has(5), has(6)}
		counts := a.isProven && !a.isAboutOther
		yields := counts && (a.wasMet || a.hasCommonPeer || !a.hasServed && !a.isKnownCopy)
		stored, hasEnded := a.heed(t)
		if (stored.Outdated != "") != yields || (stored.Accused != 0) != (counts && !yields) ||
			hasEnded != (yields && a.originalRuns) {
			t.Errorf("%+v: the node has stored %+v, and has ended: %t", a, stored, hasEnded)
		}
	}
}
