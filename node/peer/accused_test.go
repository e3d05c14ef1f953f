package peer

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"sierradb/core/placement"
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

// An accusation that does not end the node is an alarm, and the directory keeps the first reason.
func TestHeed_RaisesTheAlarmIfBothGoOn(t *testing.T) {
	older := refusal(hasRun(1) + "since")
	inScene(t, func(t *testing.T, s *scene) {
		f := func(reason refusal, alarms int, stored refusal, hasEnded bool) {
			t.Helper()
			s.heed(reason, &handshake{self: s.self, other: processOf(0, 1, 7), isProven: true}, "a:1")
			if got := s.alarms(); got != alarms || !strings.HasPrefix(s.notes.Outdated, string(stored)) ||
				(s.ctx.Err() != nil) != hasEnded {
				t.Errorf("%q: %d alarms, the notes %+v, and the end %v", reason, got, s.notes, s.ctx.Err())
			}
		}
		s.hasServed = true
		f(stillRuns(1), 1, "", false)
		s.hasServed = false
		f(older, 1, older, false)
		f(stillRuns(1), 0, older, true)
		if log := s.log.String(); !strings.Contains(log, "runs a copy of this store") || !strings.Contains(log, "host=a ") {
			t.Errorf("the log is %q", log)
		}
	})
}

// The accuser is process 7 of node 0. The node has met process 6 under that id, and process 8 as node 2.
func TestBelieves_EachStranger(t *testing.T) {
	lastMet := func(process uint64, refused refusal) func(*scene) {
		return func(s *scene) { s.scripts["a:1"] = &script{self: processOf(0, 1, process), refusal: refused} }
	}
	servesMeanwhile := func(s *scene) {
		lastMet(7, "")(s)
		s.scripts["a:1"].onCall = func() { s.hasServed = true }
	}
	knownAs := func(n Node) func(*scene) { return func(s *scene) { s.known(0).node, s.hasServed = n, true } }
	for what, c := range map[string]struct {
		prepare func(*scene)
		peers   []mark
		want    bool
	}{
		"the last one is gone":         {func(*scene) {}, nil, true},
		"the last one runs":            {lastMet(6, ""), nil, false},
		"the last one objects, too":    {lastMet(6, stillRuns(1)), nil, true},
		"the accuser has its address":  {lastMet(7, ""), nil, true},
		"the node serves meanwhile":    {servesMeanwhile, nil, false},
		"the node is stopping":         {func(s *scene) { s.cancel() }, nil, false},
		"the last one is connected":    {func(s *scene) { s.connect(processOf(0, 1, 6), control, "") }, []mark{8}, false},
		"the accuser was connected":    {knownAs(processOf(0, 1, 7)), nil, true},
		"another process was":          {knownAs(processOf(0, 1, 6)), []mark{8}, false},
		"another node had its index":   {knownAs(processOf(2, 1, 6)), []mark{8}, true},
		"the same, and no common peer": {knownAs(processOf(2, 1, 7)), []mark{9}, false},
	} {
		inScene(t, func(t *testing.T, s *scene) {
			s.notes.Met = map[uuid.UUID]life{testIdentity(0).ID: {1, 6}, testIdentity(2).ID: {1, 8}}
			s.notes.Addresses = map[uint32]string{0: "a:1"}
			c.prepare(s)
			if got := s.believes(processOf(0, 1, 7), c.peers); got != c.want || s.notes.Outdated != "" {
				t.Errorf("%s: the node believes: %t, and has noted %q", what, got, s.notes.Outdated)
			}
			synctest.Wait()
			if other := s.scripts["a:1"]; other != nil && other.open.Load() != 0 {
				t.Errorf("%s: a connection stays open", what)
			}
		})
	}
}

// A starting node waits shortly for a silent address, and to the end for a node that has begun to answer.
func TestAskPeers_Waits(t *testing.T) {
	const soon, late, never = firstByteWait - 1, firstByteWait + 1, time.Hour
	older := refusal(hasRun(1) + "since")
	for what, c := range map[string]struct {
		other          *script
		dialedAt, wait time.Duration
		want           error
	}{
		"an answer":         {&script{firstByte: soon}, never, soon, nil},
		"silence":           {&script{firstByte: late, refusal: older}, never, firstByteWait, nil},
		"a slow refusal":    {&script{firstByte: soon, thenVerdict: late, refusal: older}, never, soon + late, ErrCopy},
		"a call in silence": {&script{firstByte: late}, soon, soon, nil},
		"a call in a reply": {&script{thenVerdict: time.Second, refusal: older}, late, late, nil},
	} {
		inScene(t, func(t *testing.T, s *scene) {
			c.other.self = processOf(0, 1, 7)
			s.scripts["a:1"] = c.other
			s.notes.Addresses, s.o.Seeds = map[uint32]string{0: "a:1"}, []string{"gone:1", "a:1"}
			s.notes.Met = map[uuid.UUID]life{c.other.self.ID: {1, 7}}
			defer time.AfterFunc(c.dialedAt, s.setDialed).Stop()
			began := time.Now()
			if err := s.askPeers(); !errors.Is(err, c.want) || time.Since(began) != c.wait {
				t.Errorf("%s: %v after %v, want %v after %v", what, err, time.Since(began), c.want, c.wait)
			}
			s.pass(2 * time.Second)
			if calls, open := c.other.calls.Load(), c.other.open.Load(); calls != 1 || open != 0 {
				t.Errorf("%s: %d calls, of which %d stay open", what, calls, open)
			}
		})
	}
	inScene(t, func(t *testing.T, s *scene) {
		s.self.Cluster, s.o.Seeds, s.scripts["a:1"] = uuid.Nil, []string{"a:1"}, new(script)
		if err := s.askPeers(); err != nil || s.scripts["a:1"].calls.Load() > 0 {
			t.Errorf("a node without a cluster has asked, with the result %v", err)
		}
	})
}

// Without a map all nodes count, and with one those that are active or draining.
func TestReachesMajority_EachCluster(t *testing.T) {
	states := []placement.State{placement.Active, placement.Draining, placement.Joining, placement.Removed}
	inScene(t, func(t *testing.T, s *scene) {
		for n := range 1 << 12 {
			has := func(bit int) bool { return n>>bit&1 == 1 }
			m := mapOf(states[n&3], states[n>>2&3], states[n>>4&3])
			hasMap, hasCluster := has(6), has(7)
			s.self.Cluster = uuid.Nil
			if hasCluster {
				s.self.Cluster = testCluster
			}
			s.o.Maps = new(placement.Current)
			if hasMap {
				s.o.Maps.Set(m)
			}
			lead := 0 // of the reached nodes over the others
			for i, node := range m.Nodes {
				r, isReached := s.known(uint32(i)), true
				if r != nil {
					r.reached, r.node.Cluster = has(8+i), s.self.Cluster
					if has(9 + i) {
						r.node.Cluster[0]++
					}
					isReached = r.reached && !has(9+i)
				}
				switch {
				case hasMap && !slices.Contains(states[:2], node.State):
				case isReached:
					lead++
				default:
					lead--
				}
			}
			if got := s.reachesMajority(); got != (hasCluster && lead > 0) {
				t.Fatalf("case %012b: the result is %t", n, got)
			}
		}
	})
}
