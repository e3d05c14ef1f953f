package virtual

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
)

// application has writers, readers, workers and read models, and notes what they were told. In the end, finish compares
// the notes with the log.
type application struct {
	*cluster
	writers, readers *loops
	live             *table // of the read model that runs during the faults

	mu      sync.Mutex // guards the fields below
	acked   []client.Appended
	refused map[uuid.UUID]error
	seen    map[string][]client.Event // by reader
}

var orders = client.Query{Prefixes: []string{"order-"}, Items: []client.QueryItem{{Names: []string{"Placed", "Line"}}}}

func isOrder(stream string) bool { return strings.HasPrefix(stream, "order-") }

// loops are goroutines that are stopped together.
type loops struct {
	ctx     context.Context
	cancel  func()
	running sync.WaitGroup
}

func newLoops(r *run) *loops {
	l := new(loops)
	l.ctx, l.cancel = context.WithCancel(r.Context())
	r.Cleanup(l.stop)
	return l
}

func (l *loops) repeat(pauseMax time.Duration, f func()) {
	l.running.Go(func() {
		for l.ctx.Err() == nil {
			f()
			time.Sleep(rand.N(pauseMax))
		}
	})
}

func (l *loops) stop() {
	l.cancel()
	l.running.Wait()
}

func anyOf[T any](choices ...T) T { return choices[rand.N(len(choices))] }

func startApplication(c *cluster) *application {
	a := &application{
		cluster: c, writers: newLoops(c.run), readers: newLoops(c.run), live: newTable(),
		refused: map[uuid.UUID]error{}, seen: map[string][]client.Event{"follow": nil, "pages": nil},
	}
	shared := c.client("writer1")
	c.must(shared.WaitForCluster(c.Context()))
	c.must(shared.CreateGroup(c.Context(), client.Group{
		Name: "mail", From: client.Beginning, Events: []string{"Placed"}, Timeout: 5 * time.Second, Tries: 100,
	}))
	for _, db := range []*client.Client{shared, shared, c.client("writer2")} {
		a.call(400*time.Millisecond, db, a.placeOrder)
		a.call(3*time.Second, db, a.takeSeat)
	}
	a.call(2*time.Second, shared, a.awaitModel)
	a.serve("follow", a.follower())
	a.serve("pages", a.pager())
	for i := range 2 {
		a.serve(fmt.Sprint("model", i), a.live.project)
		a.serve(fmt.Sprint("worker", i), a.sendMails)
	}
	return a
}

// call repeats a request for a caller who may give up at any moment.
func (a *application) call(pauseMax time.Duration, db *client.Client, request func(context.Context, *client.Client)) {
	a.writers.repeat(pauseMax, func() {
		patience := anyOf(rand.N(30*time.Millisecond), time.Second, time.Minute, time.Minute)
		ctx, cancel := context.WithTimeout(a.Context(), patience)
		defer cancel()
		request(ctx, db)
	})
}

// A service runs until its context ends.
type service func(context.Context, *client.Client) error

// serve runs a service, which is stopped and started again at random.
func (a *application) serve(name string, s service) {
	db := a.client(name)
	a.must(db.Ping(a.Context())) // a client that has never reached a server gives up early
	a.readers.repeat(time.Second, func() {
		short := rand.N(5 * time.Second)
		ctx, cancel := context.WithTimeout(a.readers.ctx, anyOf(short, short, runMax))
		defer cancel()
		err := s(ctx, db)
		if deadline, _ := ctx.Deadline(); ctx.Err() == nil && time.Until(deadline) > 0 {
			a.Errorf("%s has ended by itself: %v", name, err)
		}
	})
}

func (a *application) acknowledged() []client.Appended {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clip(a.acked)
}

func (a *application) placeOrder(ctx context.Context, db *client.Client) {
	stream := fmt.Sprint("order-", rand.N(6))
	before := a.acknowledged()
	version, found, err := db.StreamVersion(ctx, stream)
	isNewer := func(e client.Appended) bool { return e.Stream == stream && (!found || e.Version > version) }
	if err == nil && slices.ContainsFunc(before, isNewer) {
		a.Errorf("stale read: %s has version %d, and a later one was acknowledged", stream, version)
	}
	events := make([]client.NewEvent, anyOf(1, 1, 3, 40))
	for i := range events {
		id := uuid.New()
		events[i] = client.NewEvent{Stream: stream, Name: "Line", ID: id, Payload: id[:]}
	}
	events[0].Name = "Placed"
	if i := rand.N(2 * len(events)); found && i < len(events) {
		events[i].Expected = client.Exactly(version + uint64(i))
	}
	appended, err := db.AppendAll(ctx, events...)
	a.noteOutcome(stream, appended, err)
	if err != nil && !errors.Is(err, client.ErrUnknown) {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.refused[events[0].ID] = err
	}
}

// takeSeat appends the number of the seats that are taken, under the condition that it is still right.
func (a *application) takeSeat(ctx context.Context, db *client.Client) {
	const stream = "seat-{hall}"
	tags := []string{"seat"}
	decide := func(taken []client.Event) ([]client.NewEvent, error) {
		return []client.NewEvent{{Stream: stream, Name: "Taken", Tags: tags, Payload: fmt.Append(nil, len(taken))}}, nil
	}
	query := client.Query{Prefixes: []string{stream}, Items: []client.QueryItem{{Tags: tags}}}
	appended, _, err := db.Decide(ctx, "{hall}", query, decide)
	a.noteOutcome(stream, appended, err)
}

func (a *application) noteOutcome(stream string, appended []client.Appended, err error) {
	if err != nil {
		a.record("append to %s: %v", stream, err)
		return
	}
	a.record("append to %s: versions %d to %d", stream, appended[0].Version, appended[len(appended)-1].Version)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.acked = append(a.acked, appended...)
}

func (a *application) noteSeen(reader string, events ...client.Event) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.seen[reader] = append(a.seen[reader], events...)
}

// awaitModel checks that the read model has all earlier appends when Wait returns.
func (a *application) awaitModel(ctx context.Context, db *client.Client) {
	before := a.acknowledged()
	if a.live.model(db).Wait(ctx) != nil {
		return
	}
	rows := byID(a.live.events())
	for _, e := range before {
		if rows[e.ID] == nil && isOrder(e.Stream) {
			a.Errorf("Wait has returned without version %d of %s", e.Version, e.Stream)
			return
		}
	}
}

func (a *application) follower() service {
	position := client.Start
	return func(ctx context.Context, db *client.Client) error {
		for e, err := range db.Follow(ctx, client.All().Query(orders), position) {
			if err != nil {
				return err
			}
			a.noteSeen("follow", e)
			position = e.Position
		}
		return nil
	}
}

func (a *application) pager() service {
	position := client.Start
	return func(ctx context.Context, db *client.Client) error {
		for page, err := range db.Pages(ctx, client.All().Prefix("order-"), position) {
			if err != nil {
				return err
			}
			a.noteSeen("pages", page.Events...)
			position = page.Position
		}
		return nil
	}
}

// sendMails appends exactly one event for each order.
func (a *application) sendMails(ctx context.Context, db *client.Client) error {
	concurrency := anyOf(1, 1, 2, 4, 50)
	var running sync.Map // by stream
	var count atomic.Int32
	defer func() {
		if n := count.Load(); n > 0 {
			a.Errorf("a worker has ended while %d handlers are running", n)
		}
	}()
	send := func(ctx context.Context, j client.Job) error {
		other, isTaken := running.LoadOrStore(j.Stream, j.Version)
		defer running.Delete(j.Stream)
		n := count.Add(1)
		defer count.Add(-1)
		if isTaken {
			a.Errorf("a worker handles the versions %d and %d of %s at once", other, j.Version, j.Stream)
		}
		if int(n) > concurrency {
			a.Errorf("a worker with %d slots runs %d handlers", concurrency, n)
		}
		time.Sleep(anyOf(0, 0, 0, rand.N(300*time.Millisecond)))
		_, err := db.Once(j).Commit(ctx, client.NewEvent{Stream: "mail-" + j.Stream, Name: "Sent", Payload: j.ID[:]})
		return err
	}
	worker := client.Worker{Group: "mail", Concurrency: concurrency, Delay: 100 * time.Millisecond, Handle: send}
	return db.Work(ctx, worker)
}
