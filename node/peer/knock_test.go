package peer

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"
)

var (
	secretOfCluster = []byte("the secret of this cluster")
	secretOfAnother = []byte("the secret of another one")
)

// startDoor starts a node that is knocked at.
func startDoor(t *testing.T, admit func(context.Context, []byte) []byte) *testNode {
	return startNode(t, 0, func(o *Options) { o.Name, o.Secret, o.Admit = "orders", secretOfCluster, admit })
}

// newcomer has the settings that such a node expects.
func newcomer() Options {
	return Options{Self: Node{ID: uuid.New()}, Name: "orders", Secret: secretOfCluster}
}

// TestKnock: a node without an index is answered, also by node 0, and is not taken for one of the cluster.
func TestKnock(t *testing.T) {
	const times = 1 << 16 // as long as a large map
	door := startDoor(t, func(_ context.Context, question []byte) []byte { return bytes.Repeat(question, times) })
	answer, err := Knock(t.Context(), newcomer(), door.address, []byte("may I?"))
	if err != nil || string(answer) != strings.Repeat("may I?", times) {
		t.Errorf("%d bytes, %v", len(answer), err)
	}
	door.Close()
	if len(door.inbox.events) > 0 {
		t.Errorf("the knock caused events: %+v", door.inbox.events)
	}
}

// TestKnock_Refusals: who does not belong here hears why, and its question reaches nobody.
func TestKnock_Refusals(t *testing.T) {
	var asked atomic.Int32
	door := startDoor(t, func(context.Context, []byte) []byte { asked.Add(1); return nil })
	f := func(change func(*Options), text string) {
		t.Helper()
		o := newcomer()
		change(&o)
		if _, err := Knock(t.Context(), o, door.address, []byte("may I?")); err == nil ||
			!strings.Contains(err.Error(), text) {
			t.Errorf("%v does not say %q", err, text)
		}
	}
	f(func(o *Options) { o.Secret = nil }, "give all nodes the same settings")
	f(func(o *Options) { o.Secret = secretOfAnother }, "the shared secrets of the two nodes differ")
	f(func(o *Options) { o.Secret = []byte("short") }, "the shared secret has 5 bytes")
	f(func(o *Options) { o.Self.Cluster = uuid.New() }, "different clusters")
	f(func(o *Options) { o.Self.ID = door.o.Self.ID }, "two nodes have the same id")
	f(func(o *Options) { o.Name = "billing" }, `and "billing" here`)
	if _, err := Knock(t.Context(), newcomer(), door.address, make([]byte, knockMax+1)); err == nil {
		t.Error("a question that is too long is answered")
	}
	door.Close()
	if asked.Load() > 0 {
		t.Errorf("%d questions were passed on", asked.Load())
	}
}

func TestKnock_NoAnswer(t *testing.T) {
	f := func(admit func(context.Context, []byte) []byte, text string) {
		t.Helper()
		_, err := Knock(t.Context(), newcomer(), startDoor(t, admit).address, nil)
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("%v does not say %q", err, text)
		}
	}
	f(nil, "has not answered")
	f(func(context.Context, []byte) []byte { return make([]byte, answerMax+1) }, "at most 8388608 are allowed")
}

// TestKnock_Waiting: only so many wait at a node that can't answer yet. A node that gives up is dropped, and Close ends
// the others.
func TestKnock_Waiting(t *testing.T) {
	var waiting atomic.Int32
	door := startDoor(t, func(ctx context.Context, _ []byte) []byte {
		waiting.Add(1)
		defer waiting.Add(-1)
		<-ctx.Done()
		return nil
	})
	errs := make(chan error, knocksMax)
	knock := func(ctx context.Context, nth int32) {
		go func() {
			_, err := Knock(ctx, newcomer(), door.address, nil)
			errs <- err
		}()
		awaitTrue(t, "a question", func() bool { return waiting.Load() == nth })
	}
	impatient, giveUp := context.WithCancel(t.Context())
	knock(impatient, 1)
	giveUp()
	if err := <-errs; err == nil {
		t.Error("a node that has given up has an answer")
	}
	awaitTrue(t, "the end of its question", func() bool { return door.knocks.Load() == 0 })

	door.knocks.Store(knocksMax - 1)
	knock(t.Context(), 1)
	if _, err := Knock(t.Context(), newcomer(), door.address, nil); err == nil || !strings.Contains(err.Error(), "busy") ||
		waiting.Load() != 1 {
		t.Errorf("one too many: %v, and %d wait", err, waiting.Load())
	}
	if err := errors.Join(door.Close(), <-errs); err == nil || !strings.Contains(err.Error(), "stopping") {
		t.Errorf("when the node stops: %v", err)
	}
}
