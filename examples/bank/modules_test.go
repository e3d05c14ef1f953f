package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/commands"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/node"
	"sierradb/node/tcp"
)

// A trial is a real store with one more command, TRY <stream>, for what the author of a module writes next.
type trial struct {
	*testing.T
	dial func(ctx context.Context, network, addr string) (net.Conn, error)
	db   *client.Client
	log  chan string // the lines that name TRY
}

func newTrial(t *testing.T, run func(*commands.Steps, *event.Selection) error) *trial {
	set := allCommands()
	spec := commands.Spec{Name: "TRY", Right: commands.NeedsRead, Errors: commands.StoreErrors(commands.NotFound)}
	set.Add(commands.Func(spec, func(a *commands.Args) func(*commands.Steps) error {
		var stream event.Selection
		a.StreamKey(&stream)
		return func(s *commands.Steps) error { return run(s, &stream) }
	}))
	ln := tcp.NewLocal()
	r := &trial{T: t, dial: ln.Dial, log: make(chan string, 100)}
	logger := slog.New(slog.NewTextHandler(r, nil))
	db, err := node.Open(t.TempDir(), node.Options{Commands: set, Logger: logger, SegmentSize: 1 << 20})
	must(t, err)
	server := tcp.Serve(db, ln, tcp.Options{})
	t.Cleanup(func() { must(t, errors.Join(server.Shutdown(context.Background()), db.Close())) })
	r.db = r.connect()
	return r
}

func (r *trial) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("=TRY")) {
		r.log <- string(line)
	}
	return len(line), nil
}

func (r *trial) connect() *client.Client {
	c, err := client.New(client.Options{Addr: "local:0", Dial: r.dial})
	must(r.T, err)
	r.Cleanup(func() { c.Close() })
	return c
}

func (r *trial) add(stream, name, payload string) {
	_, err := r.db.Append(r.Context(), client.NewEvent{Stream: stream, Name: name, Payload: []byte(payload)})
	must(r.T, err)
}

func TestFunc_KeyOfATransfer(t *testing.T) {
	own, bank := uuid.UUID{1}, route.HomeOf("{bank}")
	streamOf := func(id string, key uuid.UUID) event.Selection {
		return event.Selection{Kind: event.LastVersion, Stream: event.StreamKey{ID: id, Key: key}}
	}
	ownPartition := event.Selection{
		Kind: event.ScanPartition, Partition: route.PartitionOf(own, 32), To: event.NoVersion, Limit: 10,
	}
	for name, c := range map[string]struct {
		read                 event.Selection
		streams              string
		key                  uuid.UUID
		isConditional, warns bool
		refusal              string
	}{
		"one key in braces":       {read: streamOf("{bank}a", bank), streams: "{bank}a {bank}b"},
		"with a condition":        {read: streamOf("{bank}a", bank), streams: "{bank}a {bank}b", isConditional: true},
		"no key in braces":        {read: streamOf("a", route.HomeOf("a")), streams: "a b", refusal: "same key in braces"},
		"read under a key":        {read: streamOf("{bank}b", own), streams: "{bank}a {bank}b", refusal: "not its default"},
		"read without a key":      {read: streamOf("a", uuid.Nil), streams: "a", refusal: "not its default", warns: true},
		"found under a key":       {read: ownPartition, streams: "keyed", refusal: "not its default"},
		"another partition":       {read: ownPartition, streams: "{bank}a", isConditional: true, refusal: "in no partition"},
		"the key of one":          {read: ownPartition, streams: "a b", key: route.HomeOf("a"), warns: true},
		"the key of the source":   {read: streamOf("{bank}a", bank), streams: "b", key: bank, warns: true},
		"not the key of the read": {read: streamOf("{bank}a", bank), streams: "{bank}a", key: own, warns: true},
		"a key of its own":        {read: streamOf("a", own), streams: "a b", key: own},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTrial(t, func(s *commands.Steps, _ *event.Selection) error {
				transfer := event.Transaction{Key: c.key}
				for stream := range strings.FieldsSeq(c.streams) {
					transfer.Events = append(transfer.Events, event.NewEvent{Stream: stream, Name: "Moved"})
				}
				if c.isConditional {
					transfer.Unless = &event.AppendCondition{Filter: event.Filter{Prefix: "{bank}"}}
				}
				err := s.Query(&event.Query{Selection: c.read}, func(*event.Event) bool { return true })
				if err = errors.Join(err, s.CheckCondition(&transfer)); err != nil {
					return err
				}
				_, _ = s.Append(transfer) // a refusal is the reply in any case
				s.OK()
				return nil
			})
			_, err := r.db.Append(t.Context(), client.NewEvent{Stream: "keyed", Name: "Opened", PartitionKey: own})
			must(t, err)
			_, err = r.db.Do(t.Context(), "TRY", "unused")
			if errors.Is(err, client.ErrInvalidArg) != (c.refusal != "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
				t.Errorf("got %v, want the refusal %q", err, c.refusal)
			}
			if warned := len(r.log) > 0; warned != c.warns {
				t.Errorf("the node has warned: %t, want %t", warned, c.warns)
			}
			for stream := range strings.FieldsSeq(c.streams) {
				if _, found, _ := r.db.KeyedStreamVersion(t.Context(), stream, c.key); found != (c.refusal == "") {
					t.Errorf("%s has the event: %t", stream, found)
				}
			}
		})
	}
}

func TestFunc_MayKeepItsEvents(t *testing.T) {
	r := newTrial(t, func(s *commands.Steps, stream *event.Selection) error {
		var kept []*event.Event
		_, err := s.Fold(stream, func(ev *event.Event) { kept = append(kept, ev) })
		text := ""
		for _, ev := range kept {
			text += ev.Name + string(ev.Payload)
		}
		s.BulkString(text)
		return err
	})
	for i, name := range []string{"Placed", "Billed", "Packed", "Posted"} {
		r.add("{a}order", name, fmt.Sprint(i))
		r.add("{a}other", "Noted", strings.Repeat("x", 20_000))
	}
	const want = "Placed0Billed1Packed2Posted3"
	if got, err := r.db.Do(t.Context(), "TRY", "{a}order"); err != nil || got.Text() != want {
		t.Errorf("the fold has collected %q (%v), want %q", got.Text(), err, want)
	}
}

func TestFunc_ThatHangsIsLoggedAndStopsNoScan(t *testing.T) {
	for _, place := range []string{"before", "in", "after"} {
		t.Run(place+" its fold", func(t *testing.T) {
			t.Parallel()
			stuck, release := make(chan struct{}), make(chan struct{})
			var callers sync.WaitGroup
			defer callers.Wait()
			defer close(release)
			pass := func(at string) {
				if at == place {
					select {
					case stuck <- struct{}{}:
						<-release
					case <-release:
					}
				}
			}
			r := newTrial(t, func(s *commands.Steps, stream *event.Selection) error {
				pass("before")
				_, err := s.Fold(stream, func(*event.Event) { pass("in") })
				pass("after")
				s.OK()
				return err
			})
			for range 40 {
				r.add("a", "Noted", "")
			}
			for range 2 * runtime.NumCPU() {
				c := r.connect()
				callers.Go(func() {
					if _, err := c.Do(t.Context(), "TRY", "a"); err != nil {
						t.Error(err)
					}
				})
				<-stuck
			}
			_, err := r.db.Do(t.Context(), "ESCAN", "a", "-", "+")
			must(t, err)
			if line := <-r.log; !strings.Contains(line, "a command module hangs") {
				t.Errorf("the log has %s", line)
			}
		})
	}
}

// lossy loses the next reply that is a number, while losses are left.
type lossy struct {
	net.Conn
	losses *atomic.Int64
}

func (c lossy) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && p[0] == ':' && c.losses.Add(-1) >= 0 {
		return 0, net.ErrClosed
	}
	return n, err
}

func TestWithdraw_AfterLostReplies(t *testing.T) {
	r := newTrial(t, nil)
	r.add("account-7", "Deposited", "100")
	var losses atomic.Int64
	losses.Store(3)
	dial := r.dial
	r.dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		return lossy{conn, &losses}, err
	}
	c := r.connect()
	words := []any{"BANK.WITHDRAW", "account-7", 70, uuid.New()}
	if _, err := c.Do(t.Context(), words...); !client.MayHaveRun(t.Context(), err) {
		t.Errorf("got %v, want an unknown outcome", err)
	}
	if reply, err := c.DoRepeatable(t.Context(), words...); err != nil || reply.Int != 1 {
		t.Errorf("got %v, %v, want version 1", reply, err)
	}
}
