package world

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/archive"
	"sierradb/node"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
	"sierradb/sim/sched"
	"sierradb/vfs"
)

// A site is a second server of the store, which runs beside the nodes of the world and has the same target. Its log is
// not that of the model, so it has a scheduler of its own, which follows the world's. It suffers no faults, and the
// checks see only its requests and what it says about its archive.
type site struct {
	a     *Archive
	kind  siteKind
	sched *sched.Sched
	began actor.Instant // by the world's scheduler
	isOff bool
	state event.ArchiveState

	process *sched.Process
	isIdle  bool // it may not change the target yet, since the checks of the nodes know only their own objects
}

// siteKind says what a site's data directory is made from.
type siteKind string

const (
	siteRestored siteKind = "a restore of the archive"
	siteBackup   siteKind = "a backup"
	siteSnapshot siteKind = "a snapshot"
	// The nodes have been started on the same data, so the logs are equal until the site takes an append.
	siteTwin siteKind = "a copy of a stopped server"
)

// sharesDirectory says whether the site has no sign by which it could know that it is a copy.
func (k siteKind) sharesDirectory() bool { return k == siteSnapshot || k == siteTwin }

// siteStep is how far a site's time may lag behind that of the world.
const siteStep = 20 * actor.Millisecond

// startSite starts a server on a disk. Its clock is ahead by so many milliseconds.
func (a *Archive) startSite(kind siteKind, disk *vfs.Mem, ahead int64) *site {
	w, k := a.w, a.w.Knobs
	w.Logf("a second site starts on %s", kind)
	w.Counters.Add("second sites on "+string(kind), 1)
	s := &site{a: a, kind: kind, began: w.Sched.Now(), isIdle: kind == siteTwin}
	s.sched = sched.New(a.rand.Uint64(), sched.Options{
		Knobs:       sched.Knobs{TellMax: 100 * actor.Microsecond, TurnMax: 100 * actor.Microsecond},
		Environment: s, Entropy: w.options.Entropy, Stack: w.options.Stack, Stepped: s.stepped,
	})
	p := s.sched.NewProcess(max(w.Members[0].Process.Wall()+ahead, 0))
	s.process = p
	p.Speaks = w.Members[0].Process.Speaks
	p.Start()
	o := node.Options{
		Buckets: k.Buckets, Partitions: k.Partitions, SegmentSize: k.SegmentSize, JournalSize: -1, Archive: s,
		ArchiveInterval: time.Duration(k.ArchiveInterval), ArchiveUndo: time.Duration(k.ArchiveUndo),
	}
	tune := func(o *archive.Options) {
		a.tune(o)
		if kind == siteBackup {
			o.OnOwnHistory = func() {}
		}
	}
	p.Guard(func() {
		startup := node.Startup{Rand: p.Rand().Fork(1), LockOwner: "the second site", Version: "sim", TuneArchive: tune}
		if _, err := node.New(p, disk, o, startup); err != nil {
			w.Violate(model.Violated("D8 recovery", "a server refuses to start on %s: %v", kind, err))
		}
	})
	s.follow()
	return s
}

func (s *site) follow() {
	w := s.a.w
	if !s.isOff {
		s.sched.Run(w.Sched.Now()-s.began, w.Over)
		w.Sched.After(siteStep, s.follow)
	}
}

// appendLate lets the site be idle until the nodes have made all listings that follow a start, and then appends an
// event there. It returns false if the site has not taken that.
func (s *site) appendLate() bool {
	w := s.a.w
	w.Pass(2*w.Knobs.ArchivePutLimit + 3*archiveCheckEvery)
	key, wall := uuid.UUID{}, s.process.Wall()
	id := event.NewID(s.a.rand, wall, key)
	request := &event.Append{Transaction: event.Transaction{
		ID: id, Key: key, Events: []event.NewEvent{{ID: id, Stream: "second-site", Name: "Noted", Timestamp: wall}},
	}}
	s.process.Post(replica.ID(0), actor.Event{Kind: event.AppendRequest, Body: request})
	w.Pass(actor.Second)
	s.isIdle = false
	return request.Err == nil && len(request.Assigned) > 0
}

func (s *site) stop() {
	s.a.w.Logf("the second site is switched off")
	s.isOff = true
	s.sched.Close()
}

func (s *site) stepped(_ *sched.Process, _ actor.ID, ev *actor.Event) {
	if state, ok := ev.Body.(*event.ArchiveState); ok {
		s.state = *state
	}
}

// change checks that a site which can know that it is a copy changes no directory of the nodes.
func (s *site) change(method, name string) {
	a := s.a
	a.w.Sched.Note(func() string { return "the second site: " + method + " " + name }, sched.NoteStoreRequest,
		sched.DigestBytes(uint64(len(method)), []byte(name)))
	a.w.Checked("D15 own directory")
	a.siteWrote = true
	i := slices.IndexFunc(a.directories, func(d *directory) bool { return strings.HasPrefix(name, d.name) })
	if i >= 0 && !s.kind.sharesDirectory() {
		a.w.Violate(model.Violated("D15 own directory", "a server on %s changes %s", s.kind, name))
	}
}

// Put implements [archive.Store]. Like all requests of a site, it takes effect at once.
func (s *site) Put(name string, data []byte) error {
	if s.isIdle {
		return errStoreFails
	}
	s.change("put", name)
	if s.a.objects[name] == nil {
		s.a.objects[name] = &object{data: bytes.Clone(data)}
	}
	return nil
}

// Get implements [archive.Store].
func (s *site) Get(name string) ([]byte, error) {
	if o := s.a.objects[name]; o != nil {
		return bytes.Clone(o.data), nil
	}
	return nil, fmt.Errorf("get %s: %w", name, vfs.ErrNotExist)
}

// List implements [archive.Store].
func (s *site) List(dir string) ([]string, error) { return s.a.list(dir), nil }

// Delete implements [archive.Store]. It leaves the objects of the nodes, since the checks count on those.
func (s *site) Delete(name string) error {
	if s.isIdle {
		return errStoreFails
	}
	s.change("delete", name)
	if o := s.a.objects[name]; o != nil && o.dir == nil {
		delete(s.a.objects, name)
	}
	return nil
}

// Within implements [archive.Store].
func (s *site) Within(actor.Instant) archive.Store { return s }

// Barrier implements [sched.Environment].
func (*site) Barrier(*sched.Process, actor.ID, *actor.Barrier) sched.Sync {
	return sched.Sync{After: actor.Millisecond, Done: func() error { return nil }}
}

// Halt implements [sched.Environment].
func (s *site) Halt(p *sched.Process, id actor.ID, reason string) { s.a.w.Halt(p, id, reason) }

// Panicked implements [sched.Environment].
func (s *site) Panicked(p *sched.Process, id actor.ID, what string, stack []byte) {
	s.a.w.Panicked(p, id, what+" at the second site", stack)
}

// A site has no clients, no peers and no faults, so the rest of [sched.Environment] has nothing to do.

func (*site) Output(*sched.Process, actor.ID, *actor.Effects) {}
func (*site) BarrierDone(*sched.Process, actor.ID, error)     {}
func (*site) Crashed(*sched.Process, *sched.Crash)            {}
func (*site) Observe(*sched.Process, any)                     {}
func (*site) Mark(string)                                     {}

func (*site) Send(*sched.Process, actor.ID, *actor.Send) (*sched.Process, []actor.Instant) {
	return nil, nil
}
