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
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivetest"
	"sierradb/node"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
	"sierradb/sim/sched"
	"sierradb/vfs"
)

// A site is a second server or cluster of the store, which runs beside the nodes and has the same target. Its log is
// not that of the model, so it has a scheduler of its own, which follows the world's. It suffers no faults, and the
// checks see only its requests and what it says about its archive.
type site struct {
	faultless
	a     *Archive
	kind  siteKind
	sched *sched.Sched
	began actor.Instant // by the world's scheduler
	isOff bool
	state status.ArchiveState

	servers   []siteServer
	processes []*sched.Process   // by the index of the node
	isIdle    bool               // it may not change the target yet, since the checks know only the nodes' objects
	hidden    archivetest.Memory // the lease of a twin

	nodesHaveShipped func() bool // since the site has started
	wasFenced        bool
	hasEnded         bool // see mayChange
}

// A siteServer is one server of a site.
type siteServer struct {
	disk     *vfs.Mem
	original node.Options // zero for a single server
}

// siteKind says what a site's data directory is made from.
type siteKind string

const (
	siteRestored siteKind = "a restore of the archive"
	siteBackup   siteKind = "a backup"
	siteSnapshot siteKind = "a snapshot"
	// The disks may be corrupt, full or too few for a quorum, so the site need not work.
	siteAnyMoment siteKind = "a snapshot of any moment"
	// The nodes have been started on the same data, so the logs are equal until the site takes an append. Like a release
	// without a fence, the site does not see their lease.
	siteTwin siteKind = "a copy of a stopped server"
)

// siteStep is how far a site's time may lag behind that of the world.
const siteStep = 20 * actor.Millisecond

// startSite starts servers. Their clocks are ahead by so many milliseconds.
func (a *Archive) startSite(kind siteKind, servers []siteServer, ahead int64) *site {
	w := a.w
	w.Logf("a second site starts on %s", kind)
	w.Counters.Add("second sites on "+string(kind), 1)
	s := &site{a: a, kind: kind, began: w.Sched.Now(), isIdle: kind == siteTwin, servers: servers}
	s.nodesHaveShipped = a.SecondSites.watchShipping()
	s.faultless = faultless{w, "the second site"}
	s.sched = s.newSched(a.rand.Uint64(), sched.Options{Environment: s, Stepped: s.stepped})
	for range w.Machines {
		s.processes = append(s.processes, s.sched.NewProcess(max(w.Members[0].Process.Wall()+ahead, 0)))
	}
	s.boot()
	s.follow()
	return s
}

// boot starts all servers, and first kills those that run.
func (s *site) boot() {
	w, k := s.a.w, s.a.w.Knobs
	tune := func(o *archive.Options) {
		s.a.tune(o)
		if s.kind == siteBackup {
			o.OnOwnHistory = func() {}
		}
	}
	for _, server := range s.servers {
		like := &server.original
		p := s.processes[like.Node]
		if p.Alive() {
			p.End()
			server.disk.Kill()
		}
		p.Start()
		o := node.Options{
			Buckets: k.Buckets, Partitions: k.Partitions, SegmentSize: k.SegmentSize, JournalSize: -1, Archive: s,
			ArchiveInterval: time.Duration(k.ArchiveInterval), ArchiveUndo: time.Duration(k.ArchiveUndo),
			Node: like.Node, Nodes: like.Nodes, Founding: like.Founding, Joinable: like.Joinable, Factor: like.Factor,
		}
		var err error
		p.Guard(func() {
			_, err = node.New(p, server.disk, o, node.Startup{
				Rand: p.Rand().Fork(1), LockOwner: "the second site", Version: "sim", TuneArchive: tune,
				Boot: server.disk.Boot(),
			})
		})
		if err != nil && s.kind != siteAnyMoment {
			w.Violate(model.Violated("D8 recovery", "a server refuses to start on %s: %v", s.kind, err))
		}
		s.hasEnded = s.hasEnded || err != nil
	}
}

func (s *site) follow() {
	w := s.a.w
	if !s.isOff && !s.hasEnded {
		s.sched.Run(w.Sched.Now()-s.began, w.Over)
		w.Sched.After(siteStep, s.follow)
	}
}

// appendLate lets the site be idle until the nodes have made all listings that follow a start, and then appends an
// event there. It returns false if the site has not taken that.
func (s *site) appendLate() bool {
	w := s.a.w
	w.Pass(2*w.Knobs.ArchivePutLimit + 3*archiveCheckEvery)
	key, wall := uuid.UUID{}, s.processes[0].Wall()
	id := event.NewID(s.a.rand, wall, key)
	request := &event.Append{Transaction: event.Transaction{
		ID: id, Key: key, Events: []event.NewEvent{{ID: id, Stream: "second-site", Name: "Noted", Timestamp: wall}},
	}}
	s.processes[0].Post(replica.ID(0), actor.Event{Kind: event.AppendRequest, Body: request})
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
	if state, ok := ev.Body.(*status.ArchiveState); ok {
		s.state = *state
		if saysFenced(state) && !s.wasFenced {
			s.wasFenced = true
			s.a.w.Counters.Add("fenced sites on "+string(s.kind), 1)
		}
	}
}

// change checks that a site changes no directory of the nodes. It returns false if the request must fail.
func (s *site) change(method, name string) bool {
	a := s.a
	a.w.Sched.Note(func() string { return "the second site: " + method + " " + name }, sched.NoteStoreRequest,
		sched.DigestBytes(uint64(len(method)), []byte(name)))
	if isClaim(name) {
		return true
	}
	if (s.kind == siteSnapshot || s.kind == siteAnyMoment) && !s.mayChange(name) {
		return false
	}
	a.w.Checked("D15 own directory")
	a.SecondSites.siteWrote = true
	i := slices.IndexFunc(a.Checker.directories, func(d *directory) bool { return strings.HasPrefix(name, d.name) })
	if i >= 0 && s.kind != siteTwin {
		a.w.Violate(model.Violated("D15 own directory", "a server on %s changes %s", s.kind, name))
	}
	return true
}

// Put implements [archive.Store]. Like all requests of a site, it takes effect at once.
func (s *site) Put(name string, data []byte) error {
	if s.kind == siteTwin && isOfFence(name) {
		return s.hidden.Put(name, data)
	}
	if s.a.refusesPut(name) {
		return archive.ErrRefused
	}
	if s.isIdle || !s.change("put", name) {
		return errStoreFails
	}
	if s.a.objects[name] == nil || isOfFence(name) {
		s.a.objects[name] = &object{data: bytes.Clone(data)}
	}
	return nil
}

// Get implements [archive.Store].
func (s *site) Get(name string) ([]byte, error) {
	if s.kind == siteTwin && isOfFence(name) {
		return s.hidden.Get(name)
	}
	if o := s.a.objects[name]; o != nil {
		return bytes.Clone(o.data), nil
	}
	return nil, fmt.Errorf("get %s: %w", name, vfs.ErrNotExist)
}

// List implements [archive.Store].
func (s *site) List(dir string) ([]string, error) { return s.a.list(dir), nil }

// Delete implements [archive.Store]. It leaves the objects of the nodes, since the checks count on those.
func (s *site) Delete(name string) error {
	if s.isIdle || !s.change("delete", name) {
		return errStoreFails
	}
	if o := s.a.objects[name]; o != nil && o.dir == nil {
		delete(s.a.objects, name)
	}
	return nil
}

// Within implements [archive.Store].
func (s *site) Within(actor.Instant) archive.Store { return s }

// Send implements [sched.Environment].
func (s *site) Send(_ *sched.Process, _ actor.ID, m *actor.Send) (*sched.Process, []actor.Instant) {
	if int(m.Node) >= len(s.processes) {
		return nil, nil
	}
	return s.processes[m.Node], []actor.Instant{s.sched.Now() + actor.Millisecond}
}
