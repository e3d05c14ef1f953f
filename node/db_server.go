package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
	"sierradb/node/internal/archiver"
	"sierradb/node/internal/loop"
)

// What a server needs of its database: sessions, users, the state of the node and an orderly end.

// Conn is the connection of a session, as the runner sees it.
type Conn interface {
	// Write sends p, and returns when the network has taken all of it or has failed. It
	// does not keep p.
	Write(p []byte) error
	// Consumed says that the session took n more bytes of input.
	Consumed(n int)
	// Hangup closes the connection after what was written.
	Hangup()
	// Abort closes the connection at once.
	Abort()
	// Recall says that others wait for the memory that Write may hold: a client that takes
	// nothing must not keep it. It is called by any goroutine, and does not block.
	Recall()
}

// GuardedConn is a Conn that comes from an address, and whose server wants to know when its client has logged in.
type GuardedConn interface {
	Conn
	Address() string
	LoggedIn()
}

// LoopConn is a Conn that an event loop may watch. Its session then runs there, but for long work.
type LoopConn interface {
	Conn
	// Socket returns nil if no loop watches the connection.
	Socket() *loop.Socket
}

// Loops returns n event loops for the connections of clients, or fewer with an error. In a cluster they also run the
// replicas. Each ends when the database and all of its sockets are closed.
func (db *DB) Loops(n int) ([]*loop.Loop, error) {
	loops, err := db.runner.Loops(n)
	db.node.usage.loops.Store(int64(len(loops)))
	return loops, err
}

// Connect adds a session that talks over conn; Input and Closed feed it.
func (db *DB) Connect(conn Conn) (actor.ID, error) {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.closed {
		return actor.ID{}, event.ErrClosed
	}
	address := ""
	if c, ok := conn.(GuardedConn); ok {
		address = c.Address()
	}
	spare, maySpare := conn.(interface{ IsSpare() bool }) // see commands.Options.Spare
	id, s := db.node.session(address, maySpare && spare.IsSpare())
	db.runner.AddSession(id, s, conn)
	return id, nil
}

// Input hands bytes from the connection to its session, which keeps them. It may
// run the session, and so block while the client takes its replies.
func (db *DB) Input(id actor.ID, p []byte) {
	db.runner.Input(id, p)
}

// InputOnLoop is [DB.Input] for the loop of the connection, which runs the session afterwards. It waits for no actor.
func (db *DB) InputOnLoop(id actor.ID, p []byte) { db.runner.InputOnLoop(id, p) }

// InputClosed tells a session that its client has closed its side: it finishes what it
// was sent and hangs up.
func (db *DB) InputClosed(id actor.ID) { db.runner.Post(id, actor.Event{Kind: actor.Closed}) }

// Drain asks a session to finish what is in flight and hang up.
func (db *DB) Drain(id actor.ID) { db.runner.Post(id, actor.Event{Kind: actor.Stop}) }

// Disconnect ends a session whose connection is gone.
func (db *DB) Disconnect(id actor.ID) {
	db.runner.Remove(id) // it waits for the session's batch, and new connections must not
	db.mu.Lock()
	defer db.mu.Unlock()
	db.node.Disconnect(id)
}

// Dismiss asks a session to answer with an error, and to hang up.
func (db *DB) Dismiss(id actor.ID, why error) {
	db.runner.Post(id, actor.Event{Kind: status.Dismiss, Err: why})
}

// SetUsers replaces the users in a moment. Sessions end whose password or rights are gone.
func (db *DB) SetUsers(users *access.Users) { db.node.SetUsers(users) }

// Policy says whom the node serves now.
func (db *DB) Policy() *access.Policy { return db.node.Policy() }

// CheckLogin reports whether a user has a password, for clients that have no session. A refusal is logged.
func (db *DB) CheckLogin(name, password, address string) bool {
	users := db.Policy().Users
	if users.Login(name, password).User != nil {
		return true
	}
	if !users.Has(name) {
		name = ""
	}
	db.hooks.Observe(&fact.LoginRefused{User: name, Address: address})
	return false
}

// Usage returns what each user who has logged in has caused, by name.
func (db *DB) Usage() []UserUsage { return db.node.Usage() }

// State says how this node is, and what it knows of the others. It does not wait for a bucket that is busy or hangs:
// see [status.BucketState.Age].
func (db *DB) State(ctx context.Context) (*status.Cluster, status.MemoryState, error) {
	survey := &status.Survey{Prompt: true}
	q := &event.Query{Selection: event.Selection{Kind: event.SurveyCluster}, Status: survey}
	if err := db.ask(ctx, q); err != nil {
		return nil, status.MemoryState{}, err
	}
	return survey.Cluster, survey.Memory, nil
}

// Clients lists the connections, and how far consumers are behind. The list is read-only.
func (db *DB) Clients(ctx context.Context) ([]status.Client, error) {
	list := new(status.ClientsRequest)
	q := &event.Query{Selection: event.Selection{Kind: event.ListClients}, Status: list}
	if err := db.ask(ctx, q); err != nil {
		return nil, err
	}
	return list.Clients, nil
}

// Consumers returns the clients that follow events: those that are connected, and those that keep reconnecting at the
// same position.
func (db *DB) Consumers(ctx context.Context) (connected, reconnecting []status.Client, err error) {
	list := new(status.ClientsRequest)
	q := &event.Query{Selection: event.Selection{Kind: event.ListClients}, Status: list}
	if err := db.ask(ctx, q); err != nil {
		return nil, nil, err
	}
	for i := range list.Clients {
		if list.Clients[i].IsConsumer() {
			connected = append(connected, list.Clients[i])
		}
	}
	return connected, list.Reconnecting, nil
}

// Failures returns what the read models of the cluster that fail have reported.
func (db *DB) Failures(ctx context.Context) ([]status.Failure, error) {
	request := new(status.FailuresRequest)
	if err := db.ask(ctx, &event.Query{Selection: event.Selection{Kind: event.UseFailures}, Status: request}); err != nil {
		return nil, err
	}
	return request.Found, nil
}

// Groups says how far each group is, but for those of which that can't be found out before ctx ends. A node without a
// replica of bucket 0 may know of none.
func (db *DB) Groups(ctx context.Context) (reports []event.GroupReport) {
	queryFor := func(op event.GroupOp, g event.Group) *event.Query {
		return &event.Query{Selection: event.Selection{Kind: event.UseGroup}, Group: &event.GroupRequest{Op: op, Group: g}}
	}
	list := queryFor(event.ListGroups, event.Group{})
	if db.survey(ctx, list) != nil {
		return nil
	}
	for groups := range slices.Chunk(list.Group.Groups, describedAtOnce) {
		states := make([]*event.GroupState, len(groups))
		describe := func() error {
			var asked sync.WaitGroup
			for i, g := range groups {
				asked.Go(func() {
					if q := queryFor(event.DescribeGroup, *g); db.ask(context.Background(), q) == nil {
						states[i] = &q.Group.State
					}
				})
			}
			asked.Wait()
			return nil
		}
		if ctx.Err() != nil || db.inTurn(ctx, describe) != nil {
			break
		}
		for i, g := range groups {
			if states[i] != nil {
				reports = append(reports, event.GroupReport{
					Name: g.Name, GroupState: *states[i], Prefix: g.Filter.Prefix, OtherPrefixes: g.Filter.OtherPrefixes,
				})
			}
		}
	}
	return reports
}

// describedAtOnce is how many groups Groups asks about together. A coordinator visits all its tables for each batch of
// requests, so asking one group after the other would take quadratic time.
const describedAtOnce = 128

// surveysMax is how many queries about groups may be unanswered.
const surveysMax = 8

// survey asks one of them.
func (db *DB) survey(ctx context.Context, q *event.Query) error {
	return db.inTurn(ctx, func() error { return db.ask(context.Background(), q) })
}

// inTurn calls ask, which counts as one such query. It keeps its turn after ctx has ended, until ask returns: otherwise
// probes would fill the mailbox of a replica whose disk hangs (rule S21).
func (db *DB) inTurn(ctx context.Context, ask func() error) error {
	select {
	case db.surveys <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	answered := make(chan error, 1)
	go func() {
		answered <- ask()
		<-db.surveys
	}()
	select {
	case err := <-answered:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// prepareStop waits for [Node.PrepareStop], at most until ctx ends or the database is closed.
func (db *DB) prepareStop(ctx context.Context, handOver bool) {
	// The actor keeps its own time, unless it is held up by a replica whose disk hangs.
	ctx, cancel := context.WithTimeout(ctx, time.Duration(3*handOverMax))
	defer cancel()
	db.node.PrepareStop(handOver, cancel)
	select {
	case <-ctx.Done():
	case <-db.closing:
	}
}

// finishArchive waits for [Node.FinishArchive], at most until the database is closed.
func (db *DB) finishArchive() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(archive.ClaimMax+2*archiver.FinishMax))
	defer cancel()
	db.pace.end()
	db.node.FinishArchive(cancel)
	select {
	case <-ctx.Done():
	case <-db.closing:
	}
}

// JournalState says whether the buckets have begun a journal, and whether that has failed.
func (db *DB) JournalState() (begun, failed bool) { return db.journal.State() }

// Removed returns a channel that is closed when the cluster has removed this node. It serves its clients through the
// others until it is closed, and can't be opened again.
func (db *DB) Removed() <-chan struct{} { return db.removed }

// HandOver lets other nodes lead the buckets that this one leads, and waits a moment for that, at most until
// ctx ends. Call it before the node stops, so that the others need not find out.
func (db *DB) HandOver(ctx context.Context) {
	if db.network != nil {
		db.prepareStop(ctx, true)
	}
}
