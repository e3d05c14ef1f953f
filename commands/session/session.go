// Package session is the actor of one client connection: it speaks RESP with the client, runs the modules of the
// package commands, and makes their requests to a [Store].
//
// A [Session] cuts the incoming bytes into commands and sends the replies in the order of the commands, whatever the
// order in which the store answers. The appends of a pipeline run concurrently, so that they share one sync of the
// disk. A read waits for the earlier appends of its connection that can affect it, and an append waits for the earlier
// reads that it could affect. The session also checks rights, bounds the memory of its client, and guards the node
// against added modules.
//
// The package does nothing in the background, reads no clock and does no I/O. It is not API.
package session

import (
	"sierradb/commands"
	"sierradb/commands/internal/clienttext"
	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/internal/base/flow"
	"sierradb/internal/base/lending"
)

// Session is the actor of one client connection. It receives bytes as [actor.Input], sends bytes with
// [actor.Effects.Output], and makes requests to its store. The runner (node/internal/runner, or the simulator) moves
// the bytes from and to the socket.
//
// The memory that a client can use is bounded (rule S21, rule S22). Options.Inflight and InflightBytes limit the
// commands that have no reply yet, OutputMax limits the replies, and ReplyMax limits the one scan that may exceed
// OutputMax. At a limit, the session stops parsing input and doesn't report the input as consumed. The runner then
// stops reading from the connection, and the client's writes block.
type Session struct {
	set   *commands.Set
	store Store
	o     commands.Options
	conn  commands.Conn
	env   *actor.Env // during Step only

	// Input. consumedBytes <= inputBytes: the difference waits in reader, because a limit is reached.
	reader        *resp3.Reader
	inputBytes    uint64 // bytes received
	consumedBytes uint64 // bytes reported to the runner as consumed
	needsInput    bool   // the buffered input has no complete command
	begun         bool   // a command other than AUTH was received
	partitions    int    // of the store
	link          commands.Link
	spare         [][]commands.Command // by module: commands that can be reused

	positions *positionEncoder // nil until an event is sent with its position

	identity    // who the client is
	description // what CLIENT LIST shows of the client
	account     // what the client has caused
	delays      // what waits for the rate of its user
	pipeline    // commands in flight
	memory      // what is borrowed from the memory budget, and the limits that follow

	credits flow.Credits

	// Subscriptions.
	subs           subscriptions
	pushProto      resp3.Proto // protocol of pushes: that of the last reply
	turnBytes      int         // bytes that one subscription has pushed in a row, which is its turn: see pushTurn
	expectedPushes int         // estimate of the bytes that a step pushes

	// Output. If unsent > 0, a timer ends the connection when lastProgress is too long ago.
	unsent       int           // bytes that the runner has not sent yet
	lastProgress actor.Instant // when the runner last sent some output, or had none left
	timerSet     bool          // a timer is set for checkOutput

	// The end of the session. None of these fields is ever reset.
	closing      bool            // no more commands are run: after QUIT, a protocol error, a revocation or a panic
	closeReason  *commands.Error // with closing: the error that has caused the closing, nil after QUIT
	inputClosed  bool            // the client has closed its side of the connection
	hasGivenUp   bool            // it has probably timed out: see gaveUpAfter
	draining     bool            // no more commands are run: the node is shutting down
	hungUp       bool            // Hangup was sent to the runner
	disconnected bool            // the connection is lost: pipeline and reader are empty
}

var _ actor.Actor = (*Session)(nil)

// timerToken identifies the session's own timer. All other timers belong to the store.
const timerToken = 1 << 63

// New returns the session of a connection whose client may use the commands of set. The
// session owns store; set and o may be shared.
func New(set *commands.Set, store Store, o commands.Options) *Session {
	s := &Session{
		set:    set,
		store:  store,
		o:      o,
		reader: resp3.NewReader(o.Limits),
		spare:  make([][]commands.Command, len(set.All())),
	}
	s.link.Init(set, &s.o, &s.conn, store)
	s.meter = store.Meter()
	store.CheckAnswers(s.acceptsAnswer)
	store.CheckSearches(s.allowsSearch, s.hasMissed)
	s.limited = s.o.Budget
	if s.limited {
		s.reader.Allow(s.commandFree())
	}
	s.setRoom()
	return s
}

// Step implements [actor.Actor]. It handles the event, and then does all that has become possible: it sends replies,
// starts requests that were held back, runs further commands, and resumes subscriptions.
func (s *Session) Step(env *actor.Env, ev *actor.Event) {
	s.env = env
	if p := s.o.Policy.Get(); p != s.policy && !s.disconnected {
		s.adopt(p)
	}
	s.handle(ev)
	if !s.disconnected {
		if s.busy && (s.lent > 0 || !s.idleSet) {
			s.settle()
		}
		if s.commandsAt != 0 || s.pushesAt != 0 {
			s.reviewDelays()
		}
		s.flushReplies()
		s.startWaiting()
		s.runCommands()
		s.resumeBlocked()
		s.watchOutput()
		if len(s.subs.list) > 0 {
			s.notePushes()
		}
	}
	s.env = nil
}

// Flush implements [actor.Actor]. It publishes the work of the batch, and tells the reporter if the description of
// the client has changed.
func (s *Session) Flush(env *actor.Env) {
	s.meter.Publish(s.conn.Name, env.Now)
	if s.hasNews {
		s.hasNews = false
		env.Tell(status.Reporter, actor.Event{Kind: status.Described, Body: s.describe()})
	}
}

// handle takes one event. Events that the session does not know are for its store: mostly answers of the buckets.
func (s *Session) handle(ev *actor.Event) {
	switch {
	case ev.Kind == actor.Start:
		s.start()
	case ev.Kind == actor.Input:
		p, _ := ev.Body.([]byte)
		s.input(p)
	case ev.Kind == actor.Sent:
		s.unsent -= int(min(ev.Token, uint64(s.unsent)))
		s.lastProgress = s.env.Now
		s.mayStartWaiting = true
	case ev.Kind == actor.Closed && ev.Err == nil:
		s.inputClosed = true
		s.noteClosed(actor.Instant(ev.Token))
		s.store.CancelWaits(s.env, true) // such a client is mostly gone: nothing would ever end its waits
	case ev.Kind == actor.Closed:
		s.disconnect()
	case ev.Kind == actor.Stop:
		s.draining = true
		s.closeSubscriptions(errClosing)
		s.store.CancelWaits(s.env, true)
		s.store.Stopping()
	case ev.Kind == actor.Tick && ev.Token == timerToken:
		s.timerSet = false
		s.checkOutput()
	case ev.Kind == actor.Tick && ev.Token == idleToken:
		s.idle()
	case ev.Kind == flow.Credit:
		s.credits.Return(s.env.Now, ev.Token)
		s.mayStartWaiting = true
	case ev.Kind == lending.LoanReply:
		s.lentMemory()
	case ev.Kind == lending.LoanRecall:
		s.recall()
	case ev.Kind == status.DescribeRequest:
		s.env.Tell(ev.From, actor.Event{Kind: status.Described, Token: 1, Body: s.describe()})
	case ev.Kind == actor.Tick && ev.Token == delayToken: // Step reviews the delays
	case ev.Kind == status.PolicyChanged: // Step has adopted the new access policy already
	case ev.Kind == status.Dismiss:
		if !s.closing && !s.hungUp && !s.disconnected {
			s.closeWith(commands.Coded(ev.Err))
		}
	case ev.Kind == status.Kill:
		s.abort()
	default:
		s.turnBytes = 0
		a, q := s.store.Deliver(s.env, ev)
		if !s.disconnected && (a != nil || q != nil) {
			s.requestDone(a, q)
		}
	}
}

func (s *Session) start() {
	info := s.store.Info()
	s.partitions = info.Partitions
	s.link.Start(info)
	s.requests, s.requestsBefore = newOpenRequests(info.Buckets), newOpenRequests(info.Buckets)
	s.conn.ID, s.began = s.env.Self.N, s.env.Now
	s.pushProto = s.conn.Proto
}

// bucketOf returns the bucket that all sources are in, or allBuckets.
func (s *Session) bucketOf(sources []event.Source) int {
	b := s.store.Bucket(sources[0].Partition)
	for i := range sources {
		if s.store.Bucket(sources[i].Partition) != b {
			return allBuckets
		}
	}
	return int(b)
}

func (s *Session) input(p []byte) {
	if s.closing || s.disconnected {
		return
	}
	s.needsInput = false
	s.lastInput = s.env.Now
	s.inputBytes += uint64(len(p))
	s.reader.Feed(p)
}

// disconnect frees everything when the connection is lost. The store still completes the requests that it has started.
func (s *Session) disconnect() {
	s.disconnected = true
	s.noteClosed(0)
	s.unsubscribeAll()
	for seq := s.head; seq != s.tail; seq++ {
		c := s.at(seq)
		c.IsDisconnected = true
		c.stopTask()
	}
	s.pipeline = pipeline{}
	s.spare = nil
	s.reader = nil
}

// runCommands runs the commands in the input, as far as the limits allow.
func (s *Session) runCommands() {
	incomplete, wants := false, false
	hasRoom := func() bool { return s.isWithinLimits() || s.growCalls() && s.isWithinLimits() }
	for hasRoom() && s.credits.AreLeft() && !s.awaitsRate() && !incomplete && !wants {
		before := s.reader.Buffered()
		words, ok, err := s.reader.Next()
		switch {
		case err != nil && s.login.User == nil:
			s.closeWith(commands.Errorf(commands.NoAuth, "%s. Before that: %v", errNoAuth.Text, err))
		case err != nil:
			s.closeWith(&commands.Error{Code: commands.Err, Text: err.Error()})
		case ok:
			ok = s.run(words, before-s.reader.Buffered())
		case s.reader.Wants() > 0:
			wants = true
			s.wantCommand()
		default:
			incomplete, s.needsInput = true, true
		}
		if n := before - s.reader.Buffered(); !ok && err == nil && n > 0 && s.outstanding() > 0 {
			// Blank lines: they share memory with the arguments of the last command.
			s.countBytes(s.at(s.tail-1), n)
		}
		s.flushReplies()
	}
	isAtLimit := !s.isWithinLimits() && !s.awaitsRate() // a pause for credits or for a rate ends by itself
	if !incomplete && !wants && isAtLimit && !s.closing && !s.draining {
		s.env.Hooks.Sometimes("commands/out-of-credit")
		s.wantPipeline()
		if s.reader.Buffered() > 0 && s.loanFor == forNothing && s.outstanding() > 0 && s.at(s.head).waitsForEvents() {
			s.env.Hooks.Sometimes("commands/wait-ends-for-input")
			s.waitsEnded = true
			// The input behind the waiting read is not taken any more, so nobody would see that the client is gone.
			s.store.CancelWaits(s.env, false)
		}
	}
	s.reportConsumed(incomplete || s.closing)
}

// closeWith replies with an error and closes the connection after it. The rest of the input is
// dropped.
func (s *Session) closeWith(why *commands.Error) {
	c := s.push(s, 0)
	c.api.Fail(why)
	c.protoAfter = s.conn.Proto
	s.finish(c)
	s.closing, s.closeReason = true, why
	s.reader = resp3.NewReader(s.o.Limits)
	s.claimed = 0
	s.setRoom()
}

// reportConsumed tells the runner how much input is consumed: normally the bytes that were parsed. With all, the bytes
// that are not parsed count, too, because an incomplete command needs the runner to read on.
func (s *Session) reportConsumed(all bool) {
	taken := s.inputBytes
	if !all {
		taken -= uint64(s.reader.Buffered())
	}
	if taken > s.consumedBytes {
		s.env.Out.Consumed += int(taken - s.consumedBytes)
		s.consumedBytes = taken
	}
}

// isWithinLimits reports whether the limits allow another command.
func (s *Session) isWithinLimits() bool {
	output := s.unsent + s.heldBytes
	return !s.closing && !s.draining && !s.awaitsCost() &&
		s.outstanding() < s.callsMax && s.tasks < tasksMax && s.bytes < s.o.InflightBytes &&
		output <= s.o.OutputMax && output+s.bytes+s.eventBytes <= s.room
}

// run starts a command that took n bytes of input, or puts it back and returns false. words is valid until run returns.
func (s *Session) run(words [][]byte, n int) bool {
	claimed := s.claimed
	if claimed > 0 {
		s.commandReceived()
	}
	c := s.push(s, n)
	s.meter.Pending.BytesIn += uint64(n)
	s.recognise(words[0])
	module, ok := s.link.Find(words[0])
	if ok {
		c.Module = module
	}
	if why := s.refusal(c.Module, words); why != nil {
		c.api.Fail(why)
		s.finish(c)
		c.protoAfter = s.conn.Proto
		return true
	}
	c.Guarded = !s.link.IsBuiltin(module)
	needs := s.parseAndRun(c, words[1:], claimed)
	s.link.DropArgs()
	if needs > 0 {
		s.putBack(c, needs, claimed)
		return false
	}
	s.proceed(c)
	c.protoAfter = s.conn.Proto
	return true
}

// parseAndRun returns 0, or how much memory the command needs before it can run.
func (s *Session) parseAndRun(c *call, args [][]byte, claimed int) (needs int) {
	if c.Guarded {
		defer c.enterModule(false).LeaveModule()
		defer c.contain()
	}
	cmd := s.newCommand(c.Module)
	eventsMax := 0
	if s.limited {
		eventsMax = 1 + max(s.commandFree()+claimed-c.bytes, s.spareMemory(), 0)/parsedSize
	}
	parsed, err := s.link.Parse(&c.api, cmd, args, s.reader.Limits().Args, eventsMax)
	if err != nil {
		// Don't reuse the command: it may hold references to large arguments.
		c.api.Fail(err)
		return 0
	}
	if parsed.TooManyEvents > 0 {
		return c.bytes + (parsed.TooManyEvents-1)*parsedSize
	}
	if s.isBehind(parsed.AfterTick) {
		cmd = &catchUp{Command: cmd, c: c, tick: parsed.AfterTick, transaction: parsed.Transaction}
	}
	c.cmd, c.runsAgain = cmd, parsed.RunsAgain
	cmd.Run(&c.api)
	return 0
}

// recognise finds out whether the client is redis-cli, by its first command other than AUTH. redis-cli asks for the
// list of commands, to complete and explain what is typed; programs begin with HELLO, CLIENT or their own work. There
// is no other sign: redis-cli sends neither a name nor a version.
func (s *Session) recognise(name []byte) {
	if !s.begun {
		s.begun = !clienttext.IsWord(name, commands.Auth.Spec.Name)
		s.conn.RedisCLI = clienttext.IsWord(name, commands.CommandList.Spec.Name)
	}
}

func (s *Session) newCommand(module int) commands.Command {
	list := s.spare[module]
	if len(list) == 0 {
		return s.set.All()[module].New()
	}
	cmd := list[len(list)-1]
	s.spare[module] = list[:len(list)-1]
	return cmd
}
