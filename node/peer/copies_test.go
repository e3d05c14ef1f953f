package peer

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/placement"
)

// The original keeps its control connections, whether it can be dialed or not.
func TestCopy_OriginalWins(t *testing.T) {
	inEachWay(t, func(t *testing.T, start way) {
		for _, canBeDialed := range []bool{true, false} {
			a := start(t, 0, nil)
			original := start(t, 1, nil)
			original.SetAddress(0, a.address)
			if canBeDialed {
				a.SetAddress(1, original.address)
			}
			sendUntil(t, original, a, 0, "before")

			refused := make(chan error, 1)
			duplicate := start(t, 1, func(o *Options) {
				o.Self.Life = 2
				o.OnCopy = func(err error) { refused <- err }
			})
			duplicate.SetAddress(0, a.address)
			awaitTrue(t, "the refusal of the copy", func() bool { return len(refused) > 0 })
			if err := <-refused; !errors.Is(err, ErrCopy) || !strings.Contains(err.Error(), a.address) {
				t.Errorf("the copy ends with: %v", err)
			}
			original.send(0, "after", false)
			_, events := a.inbox.await(t, "a message of the original", isMessage("after"))
			for _, ev := range events {
				if ev.Kind == actor.PeerLost {
					t.Error("the original has lost a connection")
				}
			}

			// A copy that has not believed its refusal goes on.
			original.Close()
			awaitTrue(t, "the end of the original's connections", func() bool { return !a.isRival(testIdentity(1)) })
			if got := a.checkCopy(hello{Node: duplicate.identity()}, duplicate.address); got != stillRuns(1) {
				t.Errorf("once the original is down, the copy is told %q", got)
			}
		}
	})
}

// This node has met process 7 of node 0 in life 5: in its own present life, or in an earlier one.
func TestCheckCopy_EachDirectory(t *testing.T) {
	for n := range 3 << 5 {
		has := func(bit int) bool { return n>>bit&1 == 1 }
		isNoted, wasConnected, isRemoved, isSameProcess := has(0), has(1), has(2), has(3)
		them := hello{Node: processOf(0, uint64(4+n>>5), 8)}
		if isSameProcess {
			them.process = 7
		}
		if has(4) {
			them.purpose = stream
		}
		want := ""
		switch {
		case !isNoted && !wasConnected, isRemoved:
		case them.Life < 5:
			want = "(life 4 after 5)"
		case them.Life == 5 && !isSameProcess:
			want = "from another copy"
		}
		inScene(t, func(t *testing.T, s *scene) {
			if isNoted {
				s.notes.Met = map[uuid.UUID]life{them.ID: {5, 7}}
			}
			if wasConnected {
				s.known(0).node = processOf(0, 5, 7)
			}
			if isRemoved {
				s.o.Maps.Set(mapOf(placement.Removed))
			}
			got := s.checkCopy(them, "a:1")
			if !strings.Contains(string(got), want) || isAccusation(got, 0) != (want != "") {
				t.Errorf("case %08b: the refusal is %q, want %q", n, got, want)
			}
			if s.knownAsCopy(them.Node) != got || (len(s.notesDue) > 0) != (got != "") {
				t.Errorf("case %08b: the notes are %+v, and are due: %d", n, s.notes, len(s.notesDue))
			}
		})
	}
}

func TestKnownAsCopy_FollowsTheMark(t *testing.T) {
	inScene(t, func(t *testing.T, s *scene) {
		successor := mark(7).passOn(9)
		for _, index := range []uint32{0, 5} { // node 5 was never connected
			s.noteCopy(processOf(index, 1, 7), stillRuns(index), "a:1")
			for process, want := range map[uint64]bool{7: true, successor: true, 9: false, mark(9).passOn(7): false} {
				if got := s.isCopy(processOf(index, 2, process)); got != want {
					t.Errorf("process %x of node %d counts as a copy: %t", process, index, got)
				}
			}
		}
		if s.isCopy(processOf(2, 1, 7)) {
			t.Error("another node counts as a copy")
		}
		s.noteCopy(processOf(0, 2, successor), stillRuns(0), "a:1")
		if !s.isCopy(processOf(0, 3, markOf(successor).passOn(1))) {
			t.Error("a second restart hides the copy")
		}
		s.o.Maps.Set(mapOf(placement.Removed))
		if s.isCopy(processOf(0, 1, 7)) {
			t.Error("a removed node is refused, and so can't hear that it has to stop")
		}
	})
}

func TestNoteCopy_RemembersTheLatest(t *testing.T) {
	inScene(t, func(t *testing.T, s *scene) {
		s.notes.Met = map[uuid.UUID]life{testIdentity(0).ID: {2, mark(99).passOn(1)}}
		s.noteCopy(processOf(0, 1, 99), stillRuns(0), "a:1")
		if len(s.notes.Copies) > 0 {
			t.Error("the earlier process of the original is noted, which makes a copy of the original")
		}
		for process := range uint64(copiesMax + 1) {
			s.noteCopy(processOf(0, 1, 1+process), stillRuns(0), "a:1")
		}
		for _, step := range []struct {
			after  time.Duration
			alarms int
		}{{2 * s.o.SilenceMax, 0}, {1, 1}} {
			s.pass(step.after)
			s.noteCopy(processOf(0, 1, 2), stillRuns(0), "a:1")
			if got := s.alarms(); got != step.alarms {
				t.Errorf("%v later, a copy that calls again raises %d alarms", step.after, got)
			}
		}
		if copies := s.notes.Copies; len(copies) != copiesMax || copies[0].Process != 2 {
			t.Errorf("the notes have %d copies, from process %d on", len(copies), copies[0].Process)
		}
	})
}

// Process 8 of node 0 calls while process 7 is connected.
func TestCheckRival_WaitsForAProof(t *testing.T) {
	const pause, silence = pauseMin / 4, 3 * time.Second
	original := processOf(0, 1, 7)
	f := func(what string, prepare func(*scene, *conn), want refusal, wait time.Duration, calls int32) {
		t.Helper()
		inScene(t, func(t *testing.T, s *scene) {
			s.scripts["a:1"] = &script{self: original, firstByte: time.Hour}
			s.known(0).ranAt = time.Now() // which is not after the call
			prepare(s, s.connect(original, control, "a:1"))
			began := time.Now()
			got := s.checkRival(processOf(0, 2, 8))
			if made := s.scripts["a:1"].calls.Load(); got != want || time.Since(began) != wait || made != calls {
				t.Errorf("%s: %q after %v and %d calls, want %q after %v and %d", what, got, time.Since(began), made,
					want, wait, calls)
			}
		})
	}
	f("it runs", func(s *scene, _ *conn) { s.scripts["a:1"].firstByte = 1 }, stillRuns(0), 2*pause, 1)
	f("it hangs", func(*scene, *conn) {}, stillConnected(0), silence*3/2+pause, 9)
	f("it has ended", func(_ *scene, c *conn) { c.fail(nil) }, "", 0, 0)
	f("it ends", func(_ *scene, c *conn) { time.AfterFunc(pause+1, func() { c.fail(nil) }) }, "", 2*pause, 1)
	f("it is removed", func(s *scene, _ *conn) { s.o.Maps.Set(mapOf(placement.Removed)) }, "", 0, 0)
	f("it is another node", func(s *scene, _ *conn) { s.known(0).node.ID[0]++ }, "", 0, 0)
	f("it is the caller", func(s *scene, _ *conn) { s.known(0).node.process = 8 }, "", 0, 0)
	f("this node stops", func(s *scene, _ *conn) { s.cancel() }, stillConnected(0), 0, 0)
	f("it was just asked", func(s *scene, _ *conn) {
		s.scripts["a:1"].firstByte, s.known(0).probedAt = 1, time.Now()
	}, stillRuns(0), silence/6+2*pause, 1)
}

func TestDialRestarted_OnlyANewProcessOfAKnownNode(t *testing.T) {
	stranger := processOf(0, 2, 8)
	stranger.ID[0]++
	for caller, want := range map[Node]bool{
		processOf(0, 2, 8): true, processOf(0, 1, 7): false, processOf(5, 1, 8): false, stranger: false,
	} {
		inScene(t, func(t *testing.T, s *scene) {
			s.connect(processOf(0, 1, 7), control, "")
			s.dialRestarted(caller)
			if isDialed := len(s.known(0).senders[control].retry) > 0; isDialed != want {
				t.Errorf("after a call of %+v, node 0 is dialed: %t", caller, isDialed)
			}
		})
	}
}

func TestConnectedProcesses_AreThoseThatAreReached(t *testing.T) {
	inScene(t, func(t *testing.T, s *scene) {
		s.known(0).node = processOf(0, 1, 7)
		s.connect(processOf(2, 1, mark(3).passOn(8)), control, "")
		if got := s.connectedProcesses(); !slices.Equal(got, []mark{8}) {
			t.Errorf("the marks are %v", got)
		}
	})
}
