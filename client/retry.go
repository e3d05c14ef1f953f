package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"time"
)

// Retry says how long a command is retried. These are retried: any command that did not reach
// the node, also because of a limit of connections; reads and appends whose connection was lost or that got BUSY,
// UNAVAILABLE, NOTLEADER or TIMEOUT; appends that failed with DBOPFAILED. All other errors are
// final, and so is the UNAVAILABLE of a command that needs ECLUSTER UPGRADE for a store format.
type Retry struct {
	// For is how long a command is retried, counted from the first attempt, 30 s. If it is
	// negative, each command is tried once. The context of a command may end it sooner. As long as no node was ever
	// reached, it is 2 s at most, because the address may be wrong. [Client.WaitForCluster] waits longer.
	For time.Duration
	// Min and Max limit the pauses between attempts, 10 ms and 1 s. Each pause is up to twice
	// as long as the one before, shortened by a random part of up to one half. A decision that has lost to
	// another writer of its stream goes on sooner if a decision of this client on that stream ends.
	Min, Max time.Duration
}

func (r Retry) withDefaults() Retry {
	r.For = orDefault(r.For, 30*time.Second)
	r.Min = orDefault(r.Min, 10*time.Millisecond)
	r.Max = max(orDefault(r.Max, time.Second), r.Min)
	return r
}

// unreachedFor is how long a command is retried if no node was ever reached.
const unreachedFor = 2 * time.Second

// notUpError is the error of a client that has stopped waiting for a node to be up.
type notUpError struct{ err error }

func (e *notUpError) Error() string {
	return e.err.Error() + "; to wait longer for a server that is not up yet, call WaitForCluster first"
}

func (e *notUpError) Unwrap() error { return e.err }

// giveUp adds the remedy to the error of the last attempt, if the program may have started before its server.
func (c *Client) giveUp(err error) error {
	if c.o.Retry.For < 0 || c.reached.Load() && codeOf(err) != "LOADING" {
		return err
	}
	return &notUpError{err}
}

// WaitForCluster waits until a node answers and has opened its database, or until ctx ends. A program that may start
// before its cluster calls it first, because other calls give up after 2 s if no node was ever reached. An error that
// waiting does not cure, such as a wrong password, ends the call at once.
func (c *Client) WaitForCluster(ctx context.Context) error {
	pauses := c.o.Retry.forever()
	for {
		a := c.pool.do(ctx, newCommand("PING"))
		err := a.err
		if err == nil && a.v.IsError() {
			err = parseError(a.v.Text())
		}
		if err == nil || !retryRead.allows(err, a.sent) {
			return err
		}
		c.retries.note(c.o.Logger, err)
		pause, _ := pauses.next()
		if ended := c.wait(ctx, pause); ended != nil {
			return fmt.Errorf("%w (the last attempt: %w)", ended, err)
		}
	}
}

// A backoff computes the pauses between attempts.
type backoff struct {
	r     Retry
	until time.Time // when to give up; zero: never
	pause time.Duration
}

// begin returns a backoff that gives up after r.For.
func (r Retry) begin() backoff { return backoff{r: r, until: time.Now().Add(r.For)} }

// forever returns a backoff that never gives up.
func (r Retry) forever() backoff { return backoff{r: r} }

// reset starts with short pauses again.
func (b *backoff) reset() { b.pause = 0 }

// next returns the next pause; ok is false if there is no time left for it.
func (b *backoff) next() (pause time.Duration, ok bool) {
	b.pause = min(max(2*b.pause, b.r.Min), b.r.Max)
	pause = b.pause - rand.N(b.pause/2+1)
	return pause, b.until.IsZero() || time.Now().Add(pause).Before(b.until)
}

// wait sleeps, unless ctx ends or the client is closed.
func (c *Client) wait(ctx context.Context, pause time.Duration) error {
	return c.waitUnlessWoken(ctx, pause, nil)
}

func (c *Client) waitUnlessWoken(ctx context.Context, pause time.Duration, wake <-chan struct{}) error {
	t := time.NewTimer(pause)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-wake:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-c.life.Done():
		return ErrClosed
	}
}

// retries counts what was not logged.
type retries struct {
	mu     sync.Mutex
	count  int
	logged time.Time
}

// note logs that a command is retried, unless it has logged that less than a minute ago.
func (r *retries) note(log *slog.Logger, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count++
	if now := time.Now(); now.Sub(r.logged) >= time.Minute {
		log.Warn("commands are retried", "retries", r.count, "error", err)
		r.count, r.logged = 0, now
	}
}

// A retryMode says after which errors a command may be retried.
type retryMode uint8

const (
	retryUnsent retryMode = iota // only if the command did not reach the node
	retryRead                    // a read, or a raw command that is safe to repeat
	retryAppend                  // an append, which can be repeated since it has event ids
)

// allows reports whether a command may be retried after err. sent says that it may have reached
// the node.
func (k retryMode) allows(err error, sent bool) bool {
	switch code := codeOf(err); {
	case isRefusal(err), awaitsOperator(err):
		return false
	case isFull(err):
		return true
	case code == "" && !errors.Is(err, ErrConnection):
		return false // the context has ended, the client is closed, or the reply is invalid
	case code == "":
		return !sent || k != retryUnsent
	case k == retryUnsent:
		return false
	case code == "DENIED":
		return true // the node closes this connection, and the next dial asks all nodes
	case code == "DBOPFAILED":
		return k == retryAppend
	default:
		return transient(code)
	}
}

// awaitsOperator reports whether err is an UNAVAILABLE that lasts until an operator upgrades the store's format.
func awaitsOperator(err error) bool {
	return codeOf(err) == "UNAVAILABLE" && strings.Contains(err.Error(), ": send ECLUSTER UPGRADE")
}

// transient reports whether an error of a node may disappear after a while.
func transient(code string) bool {
	switch code {
	case "BUSY", "UNAVAILABLE", "LOADING", "NOTLEADER", "TIMEOUT":
		return true
	}
	return false
}

// attempts tells about the attempts at a command.
type attempts struct {
	n         int  // how many there were
	uncertain bool // one of them may have succeeded, or may still succeed
}

// run sends a command and retries it until it succeeds or fails for good.
func (c *Client) run(ctx context.Context, k retryMode, cmd *command) (Value, attempts, error) {
	return c.pool.run(ctx, k, cmd)
}

func (c *Client) runBy(
	ctx context.Context, k retryMode, loop *loopWait, do func() (v Value, sent bool, err error),
) (Value, attempts, error) {
	var a attempts
	began, b := time.Now(), c.o.Retry.begin()
	for {
		v, sent, err := do()
		a.n++
		if err == nil && v.IsError() {
			err = parseError(v.Text())
			sent = sent && isInconclusive(err)
		}
		if err == nil {
			c.noteReply(loop)
			return v, a, nil
		}
		a.uncertain = a.uncertain || sent
		if !k.allows(err, sent) {
			return Value{}, a, err
		}
		c.noteFailure(loop, err)
		pause, ok := b.next()
		if !ok || !c.reached.Load() && time.Since(began)+pause > unreachedFor {
			return Value{}, a, c.giveUp(err)
		}
		c.retries.note(c.o.Logger, err)
		if ended := c.wait(ctx, pause); ended != nil {
			return Value{}, a, fmt.Errorf("%w (the last attempt: %w)", ended, err)
		}
	}
}
