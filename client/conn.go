package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sierradb/commands/resp3"
)

// Value is a reply as the node sent it.
type Value = resp3.Value

// A conn is one connection. Commands are written in the order of send, and replies are matched
// to them in that order. One goroutine writes and one reads.
type conn struct {
	c      *Client
	nc     net.Conn
	addr   string
	turn   uint64        // of nodes, when it was opened
	pushes *pushQueue    // receives pushes; nil: they are dropped
	node   Node          // the reply to HELLO
	events messageReader // for replyReaders; owned by readLoop

	credits chan struct{} // one element for each command without a reply
	load    atomic.Int64  // number of commands without a reply
	leases  atomic.Int64  // number of jobs that it has read, and that a worker still has: see holdOpen
	retired atomic.Bool   // no more commands come: see retire
	pooled  atomic.Bool   // its failures make the client leave the node

	takesPacked atomic.Bool // the node has said that it takes packed transactions
	packingAsk  sync.Once

	mu          sync.Mutex // guards the fields below
	out         []byte     // commands to be written
	queued      uint64     // total size of all commands so far
	waiting     []*call    // commands without a reply, oldest first
	hasDeadline bool       // a read deadline is set
	silentSince time.Time  // if hasDeadline: since then the node owes a reply, and has moved no bytes
	err         error      // why the connection has failed; nil while it works

	wake    chan struct{} // signals the writer that out is not empty
	dead    chan struct{} // closed when err is set
	ended   chan struct{} // closed when both goroutines have ended
	written uint64        // bytes written so far; owned by writeLoop, and by readLoop after that has ended
}

// A call is a command without a reply.
type call struct {
	end      uint64      // conn.queued after the command
	reply    chan result // receives the reply; nil: nobody waits for it
	read     replyReader // of the command
	getsTick bool        // a reply that is no error has a tick
	isHasty  bool        // the command is repeated if the connection is given up early
}

// result is a reply, or the reason why there is none.
type result struct {
	v    Value
	sent bool // the command may have reached the node
	err  error
}

// newConn starts the goroutines of a connection.
func newConn(c *Client, nc net.Conn, addr string, turn uint64, f *pushQueue) (*conn, error) {
	n := &conn{
		c: c, nc: nc, addr: addr, turn: turn, pushes: f,
		credits: make(chan struct{}, c.o.Inflight),
		wake:    make(chan struct{}, 1),
		dead:    make(chan struct{}),
		ended:   make(chan struct{}),
	}
	if err := c.track(n); err != nil {
		nc.Close()
		return nil, err
	}
	wrote := make(chan struct{})
	go func() {
		defer close(wrote)
		n.writeLoop()
	}()
	go n.readLoop(wrote)
	return n, nil
}

// do sends a command and waits for its reply. If there is an error, sent says whether the node
// may have received the command.
func (n *conn) do(ctx context.Context, cmd *command) (v Value, sent bool, err error) {
	if cmd.takesTick && n.c.o.AppendToLeaders {
		return n.doAfterTick(ctx, cmd)
	}
	reply, err := n.begin(ctx, cmd)
	if err != nil {
		return Value{}, false, err
	}
	return n.await(ctx, reply)
}

// ask sends a command and waits for its reply, as do does, but returns an error reply as an error.
func (n *conn) ask(ctx context.Context, cmd *command) (Value, error) {
	v, _, err := n.do(ctx, cmd)
	if err == nil && v.IsError() {
		err = parseError(v.Text())
	}
	return v, err
}

// begin sends a command as soon as fewer than Options.Inflight are without a reply. An error
// means that the command was not sent.
func (n *conn) begin(ctx context.Context, cmd *command) (chan result, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if cmd.events != nil {
		if err := cmd.checkDueTimes(&n.node); err != nil {
			return nil, err
		}
		suits := cmd.suitsPacking(&n.node)
		if suits {
			defer n.packingAsk.Do(n.askForPacking)
		}
		room := encodingRooms.Get().(*encodingRoom)
		cmd = new(cmd.withEvents(room, suits && n.takesPacked.Load()))
		if cap(room.body) <= keptMax {
			defer encodingRooms.Put(room)
		}
	}
	if err := cmd.fits(&n.node); err != nil {
		return nil, err
	}
	select {
	case n.credits <- struct{}{}:
	case <-n.dead:
		return nil, n.fault()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	reply := make(chan result, 1)
	n.load.Add(1)
	if err := n.send(cmd, reply, ctx.Value(hastyKey{}) != nil); err != nil {
		n.unload()
		<-n.credits
		return nil, err
	}
	return reply, nil
}

// await waits for the reply to a command that begin has sent.
func (n *conn) await(ctx context.Context, reply chan result) (v Value, sent bool, err error) {
	select {
	case r := <-reply:
		return r.v, r.sent, r.err
	case <-ctx.Done():
	}
	select {
	case r := <-reply: // if both happen at once, the reply counts
		return r.v, r.sent, r.err
	default:
		return Value{}, true, context.Cause(ctx)
	}
}

// post sends a command and ignores its reply.
func (n *conn) post(cmd *command) error { return n.send(cmd, nil, true) }

// pingWhileIdle keeps a load balancer from closing the connection. Its PING has no deadline, which would close it too.
func (n *conn) pingWhileIdle() {
	for tick := time.Tick(heartbeat); ; {
		select {
		case <-n.dead:
			return
		case <-tick:
		}
		n.mu.Lock()
		if n.err == nil && len(n.waiting) == 0 {
			n.enqueue(newCommand("PING"), nil, true)
		}
		n.mu.Unlock()
	}
}

func (n *conn) send(cmd *command, reply chan result, isHasty bool) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.err != nil {
		return n.err
	}
	n.enqueue(cmd, reply, isHasty)
	if !n.hasDeadline {
		n.expectReply(0)
	}
	return nil
}

// enqueue passes a command to writeLoop. The caller holds mu.
func (n *conn) enqueue(cmd *command, reply chan result, isHasty bool) {
	before := len(n.out)
	n.out = cmd.appendTo(n.out)
	n.queued += uint64(len(n.out) - before)
	n.waiting = append(n.waiting, &call{
		end: n.queued, reply: reply, read: cmd.read, getsTick: cmd.hasTick, isHasty: isHasty,
	})
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// writeLoop writes queued commands, all at once, until the connection fails.
func (n *conn) writeLoop() {
	var spare []byte
	for {
		select {
		case <-n.wake:
		case <-n.dead:
			return
		}
		if n.load.Load() > 1 { // other callers may be ready to run, and can then share the system call
			runtime.Gosched()
		}
		n.mu.Lock()
		out := n.out
		n.out = spare[:0]
		n.mu.Unlock()
		if err := n.write(out); err != nil {
			n.fail(err)
			return
		}
		spare = out
		if cap(spare) > keptMax {
			spare = nil
		}
	}
}

// writeStep is how many bytes a node must take to show that it is not silent.
const writeStep = 64 << 10

// write sends commands. The node can't reply to a long one before it has all of it, so each step of the oldest command
// renews the read deadline. Later commands don't count, since the system also buffers those for a node that hangs.
func (n *conn) write(out []byte) error {
	began := time.Now()
	for step := range slices.Chunk(out, writeStep) {
		before := n.written
		wrote, err := n.nc.Write(step)
		n.written += uint64(wrote)
		if err != nil || len(out) <= writeStep {
			return err
		}
		n.mu.Lock()
		switch {
		case len(n.waiting) == 0 || n.waiting[0].end <= before:
		case n.waiting[0].end > n.written:
			n.expectReply(0)
		default: // the end of the command is still in buffers, which a slow link also takes long to empty
			n.expectReply(min(time.Since(began), n.c.o.ReplyTimeout))
		}
		n.mu.Unlock()
	}
	return nil
}

// keptMax is the largest buffer, in bytes, that is kept for reuse.
const keptMax = 1 << 20

// readLoop receives replies and pushes until the connection fails. Then it fails all pending
// commands.
func (n *conn) readLoop(wrote <-chan struct{}) {
	n.fail(n.readReplies())
	<-wrote
	n.mu.Lock()
	waiting, err := n.waiting, n.err
	n.waiting, n.out = nil, nil
	n.mu.Unlock()
	for _, c := range waiting {
		// A node runs only commands that it has received completely.
		n.complete(c, result{sent: c.end <= n.written, err: err})
	}
	n.c.untrack(n)
	close(n.ended)
}

// readReplies receives replies and pushes until there is an error, which it returns.
func (n *conn) readReplies() error {
	var dec resp3.Decoder
	buf := make([]byte, 64<<10)
	for {
		got, err := n.nc.Read(buf)
		dec.Feed(buf[:got])
		if n.pushes != nil && got > 0 {
			n.c.noteReceived()
		}
		for {
			if n.pushes != nil {
				taken, err := n.pushes.readMessage(n.dead, dec.Bytes())
				if err != nil {
					return err
				}
				if taken > 0 {
					dec.Skip(taken)
					continue
				}
			}
			reply, ok, bad := dec.Peek()
			if bad != nil {
				return bad
			}
			if !ok {
				break
			}
			v, taken, bad := n.readDirectly(reply)
			if taken {
				dec.Skip(len(reply))
			} else {
				v, _, bad = dec.Next()
			}
			if bad != nil {
				return bad
			}
			if err := n.dispatch(v); err != nil {
				return err
			}
		}
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			if !n.staysSilent() {
				continue
			}
			return errSilent
		case err != nil && n.hasOwedFor(2*n.c.o.quiet()):
			// A load balancer has given up on the node, to which the other connections probably lead too.
			return fmt.Errorf("%w, and the connection has ended: %w", errSilent, err)
		case errors.Is(err, io.EOF):
			return errors.New("closed by the node")
		case err != nil:
			return err
		}
		n.setDeadline()
	}
}

// readDirectly takes the reply to a command that has a replyReader. If that succeeds, it returns no value. Otherwise it
// parses a copy, so that the decoder keeps its buffer: that of a packed page is large, and the next page needs it too.
func (n *conn) readDirectly(reply []byte) (v Value, taken bool, err error) {
	n.mu.Lock()
	var read replyReader
	if len(n.waiting) > 0 {
		read = n.waiting[0].read
	}
	n.mu.Unlock()
	if read != nil && !read(&n.events, reply) {
		v, _, err = resp3.Parse(bytes.Clone(reply))
	}
	return v, read != nil, err
}

// dispatch passes a reply or push to its receiver.
func (n *conn) dispatch(v Value) error {
	if v.Kind == resp3.KindPush {
		if n.pushes == nil {
			return nil
		}
		return n.pushes.push(n.dead, v)
	}
	n.mu.Lock()
	if len(n.waiting) == 0 {
		n.mu.Unlock()
		return fmt.Errorf("%w that nobody asked for: %.100s", ErrReply, v)
	}
	c := n.waiting[0]
	n.waiting[0] = nil
	n.waiting = n.waiting[1:]
	n.mu.Unlock()
	if !c.getsTick || v.IsError() {
		n.c.noteReceived()
	}
	n.complete(c, result{v: v, sent: true})
	return nil
}

// complete passes on the result of a call. It fails over itself, because callers with short deadlines see no result.
func (n *conn) complete(c *call, r result) {
	failure := r.err
	if r.v.IsError() {
		failure = parseError(r.v.Text())
		if isFull(failure) && n.pooled.Load() { // an admin is refused only after the login
			n.c.noteFull()
		}
	}
	if failure != nil && n.pooled.Load() {
		n.c.nodes.leaveAfter(failure, n)
	}
	if c.reply != nil {
		c.reply <- r
		<-n.credits
		n.unload()
	}
}

// unload takes a command off the load.
func (n *conn) unload() {
	if n.load.Add(-1) == 0 && n.retired.Load() {
		n.retire()
	}
}

// retire closes the connection once all its commands have their replies.
func (n *conn) retire() {
	n.retired.Store(true)
	n.mu.Lock() // so a command that comes now is either answered or not sent
	defer n.mu.Unlock()
	if n.load.Load() == 0 {
		n.failLocked(errLeft)
	}
}

// fail closes the connection. Only the first error is kept.
func (n *conn) fail(err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.failLocked(err)
}

func (n *conn) failLocked(err error) {
	if n.err != nil {
		return
	}
	if !errors.Is(err, ErrClosed) {
		err = &connError{n.addr, err}
	}
	n.err = err
	close(n.dead)
	n.nc.Close()
}

// fault returns why the connection has failed, or nil.
func (n *conn) fault() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.err
}

// close closes the connection and waits for its goroutines.
func (n *conn) close(why error) {
	n.fail(why)
	<-n.ended
}
