package tcp

import (
	"bytes"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"sierradb/commands"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/node"
	"sierradb/sim/mutants"
)

// A way is a way to serve connections: a value of Options.Loops.
type way int

const byDefault way = 0

// conformance is what clients can rely on either way. Each case names the planted bug that it has to find, if any.
var conformance = []struct {
	name  string
	run   func(way, *testing.T)
	finds string
}{
	{"ManyConnections", way.manyConnections, "input-is-overwritten"},
	{"ShutdownFinishesWhatIsInFlight", way.shutdownFinishesWhatIsInFlight, ""},
	{"HalfClose", way.halfClose, "end-goes-unnoticed"},
	{"RefusesTooManyConnections", way.refusesTooManyConnections, ""},
	{"ClientThatNeverReads", way.clientThatNeverReads, ""},
	{"StuckClientHoldsUpNobody", way.stuckClientHoldsUpNobody, "loop-waits-for-room"},
	{"StuckCommandHoldsUpNobody", way.stuckCommandHoldsUpNobody, "stuck-task-keeps-loop"},
	{"SlowReaderIsServed", way.slowReaderIsServed, ""},
	{"LongReplyIsWhole", way.longReplyIsWhole, "rest-of-reply-lost"},
	{"LastReplyReachesTheClient", way.lastReplyReachesTheClient, ""},
	{"ClosedWhileItWaits", way.closedWhileItWaits, ""},
	{"PushesReachASilentClient", way.pushesReachASilentClient, "loop-sleeps-on-mail"},
	{"GuestsLockNobodyOut", way.anonymousLockNobodyOut, ""},
	{"LoginTimeout", way.loginTimeout, ""},
	{"StuckConsumerIsListed", way.stuckConsumerIsListed, ""},
}

func TestConformance(t *testing.T) {
	for name, w := range map[string]way{"goroutines": NoLoops, "loop": 1, "loops": 3} {
		t.Run(name, func(t *testing.T) {
			if w != NoLoops && runtime.GOOS != "linux" {
				t.Skip("loops need epoll")
			}
			t.Parallel()
			for _, c := range conformance {
				t.Run(c.name, func(t *testing.T) { c.run(w, t) })
			}
		})
	}
}

// TestConformance_FindsBugs runs each case with its bug in a process of its own, where a server may hang.
func TestConformance_FindsBugs(t *testing.T) {
	if !mutants.Built || runtime.GOOS != "linux" {
		t.Skip("planted bugs of loops need Linux, and go test " + mutants.BuildFlag)
	}
	for _, c := range conformance {
		if c.finds == "" {
			continue
		}
		t.Run(c.finds, func(t *testing.T) {
			t.Parallel()
			cmd := exec.Command(os.Args[0], "-test.v", "-test.timeout=4s", "-test.run=^TestConformance$/^loop$/^"+c.name+"$")
			cmd.Env = append(os.Environ(), mutants.Variable+"="+c.finds, "TMPDIR="+t.TempDir())
			if out, err := cmd.CombinedOutput(); err == nil || !bytes.Contains(out, []byte("loop/"+c.name)) {
				t.Errorf("%s does not find it: %v\n%s", c.name, err, out)
			}
		})
	}
}

// TestLoops_AdoptPlainConnections shows that the conformance test does try loops.
func TestLoops_AdoptPlainConnections(t *testing.T) {
	server, trust := testTLS()
	for _, c := range []struct {
		loops        way
		secured, has bool
	}{{1, false, runtime.GOOS == "linux"}, {1, true, false}, {NoLoops, false, false}} {
		s, addr := c.loops.servePort(t, Options{TLS: server}, "", "")
		client := dial(t, addr)
		if c.secured {
			client = client.secured(trust)
		}
		client.want("PING", "PONG")
		if (s.all()[0].Socket() != nil) != c.has {
			t.Errorf("%d loops, TLS %t: the connection is on a loop: %t", c.loops, c.secured, !c.has)
		}
	}
}

func (w way) longReplyIsWhole(t *testing.T) {
	_, addr := w.serve(t, Options{})
	c, text := dial(t, addr), strings.Repeat("0123456789", 100_000)
	c.send(command("ECHO", text))
	if v, err := c.reply(); err != nil || v.Text() != text {
		t.Errorf("%d of %d bytes, or other ones: %v", len(v.Text()), len(text), err)
	}
}

// stuckClientHoldsUpNobody: a client reads nothing, and sends until the server takes no more.
func (w way) stuckClientHoldsUpNobody(t *testing.T) {
	_, addr := w.serve(t, Options{})
	other, stuck := dial(t, addr).want("PING", "PONG"), dial(t, addr).want("PING", "PONG")
	stuck.send(command("ECHO", strings.Repeat("x", largeReply)))
	if _, err := stuck.nc.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		stuck.send("PING\r\n")
		other.want("EAPPEND a One", "event_id")
	}
	stuck.nc.Close()
}

// stuckCommandHoldsUpNobody: a command waits in its session, as a read does on a disk that hangs.
func (w way) stuckCommandHoldsUpNobody(t *testing.T) {
	began, goOn := make(chan struct{}), make(chan struct{})
	_, addr := w.serveNode(t, Options{}, withHook(func() { close(began); <-goOn }))
	other, stuck := dial(t, addr).want("PING", "PONG"), dial(t, addr)
	stuck.send("HOOK\r\n")
	<-began
	defer close(goOn)
	other.want("EAPPEND a One", "event_id")
}

// pushesReachASilentClient: what makes a session speak need not come from any socket.
func (w way) pushesReachASilentClient(t *testing.T) {
	s, addr := w.serve(t, Options{})
	c := dial(t, addr).want("HELLO 3", "sierradb").want("ESUB a", "-").want("", "subscribe")
	for range 20 {
		happened := event.Transaction{Key: route.HomeOf("a"), Events: []event.NewEvent{{Stream: "a", Name: "Happened"}}}
		if _, err := s.db.Load().Append(t.Context(), happened); err != nil {
			t.Fatal(err)
		}
		if v, err := c.reply(); err != nil || !strings.Contains(v.String(), "Happened") {
			t.Fatalf("%v, %v, want the event", v, err)
		}
	}
}

// hook is a command that calls a function.
type hook func()

func (hook) Parse(a *commands.Args) error { return a.End() }
func (hook) Done(*commands.Call)          {}
func (h hook) Run(c *commands.Call)       { h(); c.Simple("OK") }

func withHook(h hook) node.Options {
	set := commands.Builtin()
	set.Add(commands.Module{
		Spec: commands.Spec{Name: "HOOK", Summary: "Call a function.", Group: "test", Since: "0.1.0", Returns: "OK."},
		New:  func() commands.Command { return h },
	})
	return node.Options{Commands: set}
}
