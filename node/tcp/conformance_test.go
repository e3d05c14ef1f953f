package tcp

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"sierradb/commands"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/node"
	"sierradb/sim/mutants"
)

// A way is a way to serve connections.
type way struct {
	loops  int // Options.Loops
	hasTLS bool
}

var byDefault way

var ways = map[string]way{
	"goroutines":     {loops: NoLoops},
	"loop":           {loops: 1},
	"loops":          {loops: 3},
	"tls-goroutines": {loops: NoLoops, hasTLS: true},
	"tls-loop":       {loops: 1, hasTLS: true},
	"tls-loops":      {loops: 3, hasTLS: true},
}

var sharedTLS = sync.OnceValues(testTLS)

func (w way) start(t *testing.T, db *node.DB, ln net.Listener, o Options) *Server {
	o.Loops = w.loops
	if w.hasTLS {
		o.TLS, _ = sharedTLS()
	}
	s := Serve(db, ln, o)
	s.setLoopGroup(1)
	return s
}

func (s *Server) setLoopGroup(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loopGroup = n
}

func (w way) dial(t *testing.T, addr string) *client {
	t.Helper()
	if !w.hasTLS {
		return dial(t, addr)
	}
	_, trust := sharedTLS()
	return dial(t, addr).secured(trust)
}

// A conformanceCase names the planted bug that it has to find on a loop, if any.
type conformanceCase struct {
	name  string
	run   func(way, *testing.T)
	finds string
}

func (w way) cases() []conformanceCase {
	if w.hasTLS {
		return slices.Concat(conformance, conformanceOfTLS)
	}
	return conformance
}

// conformance is what clients can rely on in each way.
var conformance = []conformanceCase{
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
	for name, w := range ways {
		t.Run(name, func(t *testing.T) {
			if w.loops != NoLoops && runtime.GOOS != "linux" {
				t.Skip("loops need epoll")
			}
			t.Parallel()
			for _, c := range w.cases() {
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
	findBugs(t, "loop", conformance)
	findBugs(t, "tls-loop", conformanceOfTLS)
}

func findBugs(t *testing.T, way string, cases []conformanceCase) {
	for _, c := range cases {
		if c.finds == "" {
			continue
		}
		t.Run(c.finds, func(t *testing.T) {
			t.Parallel()
			only := "-test.run=^TestConformance$/^" + way + "$/^" + c.name + "$"
			cmd := exec.Command(os.Args[0], "-test.v", "-test.timeout=4s", only)
			cmd.Env = append(os.Environ(), mutants.Variable+"="+c.finds, "TMPDIR="+t.TempDir())
			if out, err := cmd.CombinedOutput(); err == nil || !bytes.Contains(out, []byte(way+"/"+c.name)) {
				t.Errorf("%s does not find it: %v\n%s", c.name, err, out)
			}
		})
	}
}

// TestLoops_AdoptConnections shows that the conformance test does try loops.
func TestLoops_AdoptConnections(t *testing.T) {
	for name, w := range ways {
		s, addr := w.servePort(t, Options{}, "", "")
		w.dial(t, addr).want("INFO clients", fmt.Sprint("client_event_loops:", len(s.loops)))
		if has := s.all()[0].Socket() != nil; has != (w.loops > 0 && runtime.GOOS == "linux") {
			t.Errorf("%s: the connection has a loop: %t", name, has)
		}
	}
}

func TestLoops_FewClientsShareALoopAndManyUseAll(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("loops need epoll")
	}
	s, addr := ways["loops"].servePort(t, Options{}, "", "")
	s.setLoopGroup(loopGroup)
	f := func(further int, want ...int) {
		t.Helper()
		for range further {
			dial(t, addr).want("PING", "PONG")
		}
		for i, l := range s.loops {
			if l.Sockets() != want[i] {
				t.Errorf("loop %d has %d clients, want %d", i, l.Sockets(), want[i])
			}
		}
	}
	f(2, 2, 0, 0)
	f(3*loopGroup, loopGroup+2, loopGroup, loopGroup)
}

func (w way) longReplyIsWhole(t *testing.T) {
	_, addr := w.serve(t, Options{})
	c, text := w.dial(t, addr), strings.Repeat("0123456789", 100_000)
	c.send(command("ECHO", text))
	if v, err := c.reply(); err != nil || v.Text() != text {
		t.Errorf("%d of %d bytes, or other ones: %v", len(v.Text()), len(text), err)
	}
}

// stuckClientHoldsUpNobody: a client reads nothing, and sends until the server takes no more.
func (w way) stuckClientHoldsUpNobody(t *testing.T) {
	_, addr := w.serve(t, Options{})
	other, stuck := w.dial(t, addr).want("PING", "PONG"), w.dial(t, addr).want("PING", "PONG")
	stuck.send(command("ECHO", strings.Repeat("x", largeReply)))
	if _, err := stuck.nc.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		stuck.send("PING\r\n")
		other.want("EAPPEND a One", "event_id")
	}
	stuck.socket.Close()
}

// stuckCommandHoldsUpNobody: a command waits in its session, as a read does on a disk that hangs.
func (w way) stuckCommandHoldsUpNobody(t *testing.T) {
	began, goOn := make(chan struct{}), make(chan struct{})
	_, addr := w.serveNode(t, Options{}, withHook(func() { close(began); <-goOn }))
	other, stuck := w.dial(t, addr).want("PING", "PONG"), w.dial(t, addr)
	stuck.send("HOOK\r\n")
	<-began
	defer close(goOn)
	other.want("EAPPEND a One", "event_id")
}

// pushesReachASilentClient: what makes a session speak need not come from any socket.
func (w way) pushesReachASilentClient(t *testing.T) {
	s, addr := w.serve(t, Options{})
	c := w.dial(t, addr).want("HELLO 3", "sierradb").want("ESUB a", "-").want("", "subscribe")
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
