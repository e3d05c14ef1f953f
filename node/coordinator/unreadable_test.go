package coordinator

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/group"
	"sierradb/core/segment"
	"sierradb/internal/base/progress"
	"sierradb/node/feed"
	"sierradb/node/replica"
	"sierradb/node/wire"
	"sierradb/vfs"
)

// failingFile fails each read.
type failingFile struct {
	vfs.File
	err error
}

func (f failingFile) ReadAt([]byte, int64) (int, error) { return 0, f.err }

// A readFault makes one event unreadable, in each answer of the gateway that has the event.
type readFault struct {
	name string
	err  error // what the consumers are told; nil: nothing, because the next attempt succeeds
}

var readFaults = []readFault{
	{"refusal", event.ErrCorrupt}, {"disk error", vfs.ErrOpenFiles}, {"other event", event.ErrCorrupt}, {"new file", nil},
}

// A readPath is one of the ways in which a coordinator reads the log.
type readPath struct {
	name    string
	isLoad  bool                       // a failure closes the table, and the next ask tries again
	matches func(*replica.Lookup) bool // nil: the events come by a fetch
}

func isRecall(l *replica.Lookup) bool { return l.Kind == event.RecallEvents }

func isRefill(l *replica.Lookup) bool { return l.Kind == event.ScanStream && l.Partition == 0 }

func isCatalogRead(l *replica.Lookup) bool { return l.Stream.ID == group.CatalogStream }

func isRecordsRead(l *replica.Lookup) bool { return group.IsParkedStream(l.Stream.ID) }

func isBatchRead(l *replica.Lookup) bool {
	return l.Kind == event.ScanStream && l.Stream == progress.Key
}

var readPaths = []readPath{
	{"fetch", false, nil},
	{"refill", false, isRefill},
	{"replay", false, isRecall},
	{"records", false, isRecordsRead},
	{"open events", true, isRecall},
	{"catalog", true, isCatalogRead},
	{"batch", true, isBatchRead},
}

// An unreadableRun spoils the event with an index in the first answer of a path.
type unreadableRun struct {
	*rig
	actor.NoHooks
	path    readPath
	fault   readFault
	index   int
	target  segment.Position
	other   segment.Position // of an event that no path reads
	strikes []actor.Instant
	reports int
	got     []event.Sequence
}

func (u *unreadableRun) Observe(observed any) {
	if _, ok := observed.(*fact.Unreadable); ok {
		u.reports++
	}
}

// TestRead_Unreadable combines each way of reading with each fault. No event is skipped or repeated. A file that was
// replaced is read again at once. Any other fault is reported, reaches the consumers, and is tried again after a pause.
func TestRead_Unreadable(t *testing.T) {
	for _, path := range readPaths {
		for _, fault := range readFaults {
			for index := range 2 {
				if index > 0 && path.isLoad {
					continue
				}
				t.Run(fmt.Sprint(path.name, "/", fault.name, "/", index), func(t *testing.T) {
					u := &unreadableRun{rig: newEmptyRig(t, 60<<10), path: path, fault: fault, index: index}
					u.check()
				})
			}
		}
	}
}

func (u *unreadableRun) check() {
	first := &replica.Lookup{Selection: event.Selection{Kind: event.RecallEvents, Limit: 1}}
	u.tell(replica.ID(0), replica.LookupRequest, first)
	u.other = first.Positions[0]
	u.env.Hooks = u
	u.begin()
	if u.fault.err != nil {
		u.endure()
		u.intercept = nil
		u.pass(retryAfter)
	}
	if err := u.takeAll(); err != nil || !slices.Equal(u.got, []event.Sequence{4, 5, 6}) {
		u.Fatalf("the consumer has got %v, and then the error %v", u.got, err)
	}
	reports := len(u.strikes)
	if u.fault.err == nil || u.fault.name == "refusal" {
		reports = 0
	}
	if s := u.state(); len(u.strikes) == 0 || u.reports != reports || s.Lag+s.Missed+s.Parked > 0 {
		u.Errorf("after %d faults and %d reports, the state is %+v", len(u.strikes), u.reports, s)
	}
	u.checkAccounts()
}

// begin lets the group read the sequences 4 to 6 by the run's path.
func (u *unreadableRun) begin() {
	u.appendTo("t")
	fail := about(wire.OpFail, u.deal(3)[0])
	fail.Time = idleMax
	u.ask(fail)
	next := wire.GroupAsk{Op: wire.OpAck, Receipts: fail.Receipts}
	if u.path.name != "refill" {
		u.ask(next)
	}
	for range 3 {
		u.appendTo("t")
	}
	switch u.path.name {
	case "refill":
	case "replay", "records":
		for range 3 {
			park := about(wire.OpFail, u.ask(dealing(1)).Answer.Dealt[0])
			park.Park = true
			u.ask(park)
		}
		u.pass(2 * saveEvery)
		next = wire.GroupAsk{Op: wire.OpReplay}
	default:
		if u.path.name == "open events" {
			u.deal(4, 5, 6)
		}
		u.pass(2 * saveEvery)
		u.startCoordinator(ID(0))
	}
	u.intercept = u.spoil
	u.ask(next)
}

// endure checks the group while the fault lasts.
func (u *unreadableRun) endure() {
	const attempts = 4
	for range (attempts - 1) * retryAfter / tickEvery {
		if err := u.takeAll(); !errors.Is(err, u.fault.err) || len(u.got) > u.index {
			u.Fatalf("the consumer has got %v, and then the error %v", u.got, err)
		}
		u.pass(tickEvery)
	}
	for _, ask := range []wire.GroupAsk{{Op: wire.OpPeek, Count: 1}, {Op: wire.OpWatch}} {
		if err := u.ask(ask).Answer.Err; !errors.Is(err, u.fault.err) {
			u.Errorf("operation %d ends with %v", ask.Op, err)
		}
	}
	if !u.path.isLoad {
		u.wantPace(u.strikes, attempts, retryAfter)
	}
}

func (u *unreadableRun) takeAll() error {
	for {
		a := u.ask(dealing(1)).Answer
		if len(a.Dealt) == 0 || len(u.got) > 3 {
			return a.Err
		}
		u.got = append(u.got, a.Dealt[0].Sequence)
		u.ask(about(wire.OpAck, a.Dealt[0]))
	}
}

func (u *unreadableRun) spoil(m actor.Tell) (isTaken bool) {
	var positions []*segment.Position
	var refuse func()
	switch body := m.Ev.Body.(type) {
	case *replica.Lookup:
		if u.path.matches != nil && u.path.matches(body) {
			for i := range body.Positions {
				positions = append(positions, &body.Positions[i])
			}
		}
		refuse = func() { body.Positions, body.Err = nil, u.fault.err }
	case *feed.Fetch:
		if u.path.matches == nil {
			for i := range body.Events {
				positions = append(positions, &body.Events[i].Position)
			}
		}
		refuse = func() { body.Events, body.Err = nil, u.fault.err }
	}
	if u.target.Segment == nil && u.index < len(positions) {
		u.target = *positions[u.index]
	}
	i := slices.IndexFunc(positions, func(p *segment.Position) bool { return *p == u.target })
	if i < 0 {
		return m.Ev.Kind == replica.CorruptionFound // the log needs no repair
	}
	u.strikes = append(u.strikes, u.env.Now)
	if len(u.strikes) > 100 {
		u.Fatal("the coordinator keeps reading without a pause")
	}
	switch u.fault.name {
	case "refusal":
		refuse()
	case "disk error":
		positions[i].Segment = segment.NewReader(failingFile{err: u.fault.err}, "failing", 1, 0)
	case "other event":
		*positions[i] = u.other
	default:
		positions[i].Segment = segment.NewReader(failingFile{err: vfs.ErrClosed}, "replaced", 1, 0)
		u.intercept = nil
	}
	return false
}

// TestRead_UnreadableFirstCommit: the delay of events without a commit time counts from an event that can't be read for
// a while. The coordinator has one read under way, and pauses after each failure.
func TestRead_UnreadableFirstCommit(t *testing.T) {
	r := newRig(t)
	if err := r.createDelayed("s"); err != nil {
		t.Fatal(err)
	}
	var reads []actor.Instant
	r.intercept = func(m actor.Tell) bool {
		if l, ok := m.Ev.Body.(*replica.Lookup); ok && m.To == ID(0) && isRecall(l) {
			reads = append(reads, r.env.Now)
			if len(reads) > 100 {
				t.Fatal("the coordinator keeps reading without a pause")
			}
			l.Positions, l.Err = nil, event.ErrCorrupt
		}
		return false
	}
	r.ask(dealing(1))
	r.pass(3 * retryAfter)
	r.wantPace(reads, 4, retryAfter)
	r.intercept = nil
	r.pass(after)
	r.deal(0, 1, 2)
}
