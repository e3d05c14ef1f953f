package archive_test

import (
	"path"
	"slices"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivetest"
)

// refusingStore is an [archive.Inspector] that refuses some requests.
type refusingStore struct {
	archivetest.Memory
	refused     []string // each is a method and a kind of object, such as "get log" or "put points"
	isCold      bool
	hasVersions bool
	versions    []archive.Version // of the deleted objects, if hasVersions
	expiry      string
	listedMax   int // the most names that ListAfter has returned

	pieceBytes int64 // of the largest piece that the last job has put or fetched

	onRequest func(method, name string) error // if it is not nil, the request fails with its error
}

func (s *refusingStore) failure(method, name string) error {
	if parts := strings.Split(name, "/"); len(parts) > 1 && slices.Contains(s.refused, method+" "+parts[1]) {
		return archive.ErrRefused
	}
	if s.onRequest == nil {
		return nil
	}
	return s.onRequest(method, name)
}

// fail makes the requests of a method fail whose names have a part, and counts them.
func (s *refusingStore) fail(method, part string, err error) (count *int) {
	count = new(int)
	s.onRequest = func(m, name string) error {
		if m != method || !strings.Contains(name, part) {
			return nil
		}
		*count++
		return err
	}
	return count
}

func (s *refusingStore) notePiece(name string) {
	if p, isPiece := archive.ParsePiece(path.Base(name)); isPiece {
		s.pieceBytes = max(s.pieceBytes, p.Bytes)
	}
}

func (s *refusingStore) Put(name string, data []byte) error {
	s.notePiece(name)
	if err := s.failure("put", name); err != nil {
		return err
	}
	return s.Memory.Put(name, data)
}

func (s *refusingStore) Get(name string) ([]byte, error) {
	s.notePiece(name)
	return s.get(name)
}

func (s *refusingStore) get(name string) ([]byte, error) {
	if err := s.failure("get", name); err != nil {
		return nil, err
	}
	return s.Memory.Get(name)
}

func (s *refusingStore) List(dir string) ([]string, error) {
	if err := s.failure("list", dir); err != nil {
		return nil, err
	}
	names, err := s.Memory.List(dir)
	slices.Reverse(names) // a store promises no order
	return names, err
}

func (s *refusingStore) Delete(name string) error {
	if err := s.failure("delete", name); err != nil {
		return err
	}
	if _, err := s.Memory.Get(name); err == nil && s.hasVersions {
		s.versions = append(s.versions, archive.Version{Name: name, ID: "1"})
	}
	return s.Memory.Delete(name)
}

func (s *refusingStore) Probe(name string) error {
	_, err := s.get(name)
	return err
}

func (s *refusingStore) ListCold(dir string) (names, cold []string, err error) {
	names, err = s.List(dir)
	if s.isCold {
		cold = names
	}
	return names, cold, err
}

func (s *refusingStore) ListAfter(dir, after string) ([]string, error) {
	names, err := s.List(dir)
	names = slices.DeleteFunc(names, func(name string) bool { return name <= after })
	s.listedMax = max(s.listedMax, len(names))
	return names, err
}

func (s *refusingStore) HasVersions() bool { return s.hasVersions }

func (s *refusingStore) Expiry() string { return s.expiry }

type tickClock struct{ actor.Clock }

func (tickClock) Next(now actor.Instant) int64 { return int64(now) }

func (tickClock) Pass(int64) {}

// A rig connects the shipper of a single bucket with the point writer, as the archiver does.
type rig struct {
	*testing.T
	actor.NoHooks
	o       *archive.Options
	store   *refusingStore
	logs    []archive.Log // the present state of the log, and the later ones
	now     actor.Instant
	shipper *archive.Shipper
	writer  *archive.PointWriter
	ask     *archive.Ask
	asks    int // that were news
	lost    int
	format  segment.StoreFormat
	wall    int64 // the time of day at the instant 0

	adjust   func(*archive.Visit) // changes each visit, if it is not nil
	onJob    func(*archive.Job)   // is called after each job has run, if it is not nil
	progress archive.Progress     // of the last visit

	shipperJobs, writerJobs archive.Jobs        // that are under way
	isHeld                  [archive.Lanes]bool // the jobs of the lane take effect, but don't return
}

const (
	rigCheckEvery = 10 * actor.Second
	rigListEvery  = 100 * actor.Second
)

func newRig(t *testing.T, transactions int) *rig {
	logs, id := growingLog(t, transactions)
	return newRigOf(t, logs, id)
}

func newRigOf(t *testing.T, logs []archive.Log, id core.Identity) *rig {
	r := &rig{T: t, logs: logs, store: new(refusingStore), ask: new(archive.Ask), o: &archive.Options{
		Node: 2, Salt: id.Salt, Buckets: 1, Partitions: id.Partitions, Interval: actor.Second, PutMax: 4 * actor.Second,
		PieceBytes: archive.PieceBytes, CheckEvery: rigCheckEvery, ListEvery: rigListEvery,
		Identity: func(segment.StoreFormat) []byte { return nil },
	}}
	r.changeLeader()
	return r
}

func (r *rig) changeLeader() {
	r.shipper = archive.NewShipper(r.o, 0, archive.Directory(r.o.Cluster, 0), r.now)
	r.writer = archive.NewPointWriter(r.o, 0, r.now, 0)
	r.writer.Inherit(r.ask)
	r.ask = r.writer.Ask(r.now)
}

func (r *rig) Observe(fact any) {
	if _, isLost := fact.(*archive.Lost); isLost {
		r.lost++
	}
}

func (r *rig) pass(d actor.Instant) {
	for end := r.now + d; r.now < end; {
		r.now += r.o.Interval / 8
		r.stepWriter()
		r.visit()
	}
}

// grow goes through the later states of the log.
func (r *rig) grow() {
	for len(r.logs) > 1 {
		r.pass(2 * r.o.Interval)
		r.logs = r.logs[1:]
	}
	r.pass(rigCheckEvery)
}

func (r *rig) start(running *archive.Jobs, next archive.Jobs) {
	for lane, job := range next {
		if job == nil {
			continue
		}
		if job.Lane != archive.Lane(lane) || running[lane] != nil {
			r.Fatalf("the lane %d gets the job %+v beside %+v", lane, job, running[lane])
		}
		r.store.pieceBytes = 0
		job.Run(r.store)
		running[lane] = job
		if job.Bytes < 2*r.store.pieceBytes { // it holds the frames, and the object
			r.Fatalf("the job %+v has had a piece of %d bytes", job, r.store.pieceBytes)
		}
		if r.onJob != nil {
			r.onJob(job)
		}
	}
}

func (r *rig) end(running *archive.Jobs) (finished archive.Jobs, isBusy [archive.Lanes]bool) {
	for lane, job := range running {
		if !r.isHeld[lane] {
			finished[lane], running[lane] = job, nil
		}
		isBusy[lane] = running[lane] != nil
	}
	return finished, isBusy
}

func (r *rig) stepWriter() {
	finished, isBusy := r.end(&r.writerJobs)
	for _, job := range finished {
		if job != nil {
			r.writer.Finish(job, r.now)
		}
	}
	env := &actor.Env{Now: r.now, Wall: r.wall + int64(r.now/actor.Millisecond), Hooks: r, Clock: tickClock{}}
	r.start(&r.writerJobs, r.writer.Step(env, env.Wall, isBusy))
	if r.writer.HasNews() {
		r.asks++
	}
	r.ask = nextAsk(r.T, r.writer, r.ask, r.now)
}

// nextAsk returns the ask that follows another one. The nodes must not have to wait for what they act on.
func nextAsk(t *testing.T, w *archive.PointWriter, before *archive.Ask, now actor.Instant) *archive.Ask {
	hadNews := w.HasNews()
	a := w.Ask(now)
	isNew := a.Tick != 0 && a.Tick != before.Tick || a.SavedTick != before.SavedTick || a.Ready != before.Ready ||
		!slices.Equal(a.Saved, before.Saved) || !slices.Equal(a.State.Others, before.State.Others) ||
		a.Doubt != before.Doubt || a.State.Condition != before.State.Condition && !w.IsForeign() ||
		a.State.Warnings[status.ArchiveSide] != before.State.Warnings[status.ArchiveSide]
	if isNew && !hadNews || w.HasNews() {
		t.Fatalf("%+v follows %+v; there were news before it: %t, and after it: %t", a, before, hadNews, w.HasNews())
	}
	// The ticks of tickClock are instants. Each further ask of a round adds a nanosecond.
	if a.SavedTick != 0 && (a.State.Age-now+actor.Instant(a.SavedTick))/actor.Microsecond != 0 {
		t.Fatalf("at %d, the archive has all up to %d, and the age %d", now, a.SavedTick, a.State.Age)
	}
	return a
}

func (r *rig) visit() {
	log := r.logs[0]
	p := archive.Progress{Term: 1, Tick: r.ask.Tick, Cut: archive.End{Index: log.Applied(), CRC: log.End().CRC}}
	v := &archive.Visit{Log: log, Hooks: r, Now: r.now, Cut: p.Cut.Index, Doubt: r.ask.Doubt}
	v.ChecksVersions = r.format >= segment.Format8
	if r.ask.Saved != nil {
		v.Saved = r.ask.Saved[0]
	}
	v.Finished, v.IsBusy = r.end(&r.shipperJobs)
	if r.adjust != nil {
		r.adjust(v)
	}
	r.start(&r.shipperJobs, r.shipper.Visit(v, &p))
	r.progress = p
	r.writer.Take(&archive.Report{Format: r.format, Buckets: []archive.Progress{p}}, r.now)
}

// want checks the condition, a part of the error or that there is none, and the kinds of all warnings.
func (r *rig) want(condition status.ArchiveCondition, failure string, warnings ...status.ArchiveWarning) {
	r.Helper()
	s := r.ask.State
	kinds := slices.DeleteFunc(status.ArchiveWarnings(), func(k status.ArchiveWarning) bool { return s.Warnings[k] == "" })
	if s.Condition != condition || !strings.Contains(s.Err, failure) || failure == "" && s.Err != "" ||
		!slices.Equal(kinds, warnings) {
		r.Fatalf("the state is %+v, expected %q with the error %q and the warnings %v", s, condition, failure, warnings)
	}
}
