package peer

import (
	"net"
	"strings"
	"testing"

	"github.com/google/uuid"
)

func TestNew_RefusesWrongOptions(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	f := func(change func(*Options), text string) {
		t.Helper()
		o := Options{Self: testIdentity(1), Nodes: 3, Listener: ln, Inbox: newTestInbox()}
		change(&o)
		if _, err := New(o); err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("New gave %v, want %q", err, text)
		}
	}
	f(func(o *Options) { o.Listener = nil }, "needs a listener")
	f(func(o *Options) { o.Self.ID = uuid.Nil }, "the node has no id")
	f(func(o *Options) { o.Self.Index = 3 }, "node index 3 of 3 nodes: indexes are 0 to one less")
	f(func(o *Options) { o.Nodes = 1025 }, "1025 nodes: at most 1024 are allowed")
	f(func(o *Options) { o.MessageMax = -1 }, "the largest message has -1 bytes")
	f(func(o *Options) { o.Secret = []byte("short") }, "the shared secret has 5 bytes")
}
