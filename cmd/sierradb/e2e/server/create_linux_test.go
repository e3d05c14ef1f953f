package server

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// A systemdUnit is a server under a stand-in for systemd, which listens for its notifications.
type systemdUnit struct {
	*e2e.Server
	socket *net.UnixConn
}

func launchUnit(t *testing.T, dir string, args ...string) *systemdUnit {
	t.Helper()
	return launchWatched(t, false, dir, args...)
}

func launchWatched(t *testing.T, isWatched bool, dir string, args ...string) *systemdUnit {
	t.Helper()
	name := "@sierradb-test-" + e2e.FreeAddr(t)
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close() })
	env := []string{"env", "NOTIFY_SOCKET=" + name}
	if isWatched {
		env = append(env, "WATCHDOG_USEC=3000000")
	}
	return &systemdUnit{e2e.LaunchIn(t, env, e2e.FreeAddr(t), dir, args...), socket}
}

// awaitStatus waits until the server says that it is ready, with a status.
func (s *systemdUnit) awaitStatus(t *testing.T, status string) {
	t.Helper()
	s.awaitMessage(t, "READY=1\nSTATUS="+status)
}

// awaitMessage waits for a notification that begins with a text.
func (s *systemdUnit) awaitMessage(t *testing.T, text string) {
	t.Helper()
	s.socket.SetReadDeadline(time.Now().Add(e2e.Patience))
	for message := make([]byte, 256); ; {
		n, err := s.socket.Read(message)
		if err != nil {
			t.Fatalf("no notification says %q: %v", text, err)
		}
		if strings.HasPrefix(string(message[:n]), text) {
			return
		}
	}
}

// remove drains and removes a node.
func (g *growing) remove(node int) {
	g.Helper()
	for _, command := range []string{fmt.Sprint("DRAIN ", node), fmt.Sprint("REMOVE ", node)} {
		e2e.Eventually(g.T, command+" succeeds", func() bool { return g.first.ECluster(g.T, command) == "OK" })
	}
}

// All nodes have one configuration, through a founding, a dead disk in the first node, and a split.
func TestCreateCluster(t *testing.T) {
	slowtest.Skip(t)
	g := newGrowing(t)
	doors := []string{g.door, e2e.FreeAddr(t), e2e.FreeAddr(t)}
	dirs := []string{g.newDir(), g.newDir(), g.newDir()}
	settings := func(i int) []string {
		return slices.Concat(g.settings, []string{"--cluster-address", doors[i], "--join", strings.Join(doors, ",")})
	}
	create := func(i, code int, text string, more ...string) {
		t.Helper()
		own := []string{"create-cluster", "--dir", dirs[i], "--client-address", "127.0.0.1:0"}
		e2e.WantTool(t, code, text, slices.Concat(own, settings(i), more)...)
	}
	nodes := make([]*systemdUnit, 3)
	begin := func(i int, status string) {
		t.Helper()
		nodes[i] = launchUnit(t, dirs[i], settings(i)...)
		nodes[i].awaitStatus(t, status)
	}

	begin(1, "waiting to join the cluster")
	create(0, 0, "is node 0 of a new cluster")
	begin(0, "ready for clients")
	nodes[1].awaitStatus(t, "ready for clients")
	create(0, 0, "nothing is changed")
	create(2, 1, "of a cluster runs at")
	create(2, 1, "secrets of the two nodes differ", "--secret-file", e2e.WriteConfig(t, strings.Repeat("other", 4)))
	begin(2, "ready for clients")
	g.first = nodes[2].Server
	g.settle(3) // so the refusals have used up no index
	g.use(nodes[0].Server)

	nodes[0].Stop(t)
	oldDisk := dirs[0]
	dirs[0] = g.newDir()
	begin(0, "ready for clients")
	g.use(nodes[0].Server)
	g.remove(0)
	g.settle(3)
	g.use(nodes[1].Server)

	for _, n := range nodes {
		n.Signal(syscall.SIGTERM)
	}
	var ends []string
	for _, n := range nodes {
		n.ExitCode(t)
		_, line, _ := e2e.RunTool(t, "stats", "--ends", "--dir", n.Dir)
		ends = append(ends, line)
	}
	old := slices.Clone(dirs)
	dirs[0], dirs[1] = g.newDir(), g.newDir()
	e2e.WantTool(t, 0, "", "restore", oldDisk, dirs[1])
	create(1, 1, fmt.Sprintf("lacks %d events", 2*streams), "--ends", e2e.WriteConfig(t, strings.Join(ends, "")))
	e2e.WantTool(t, 0, "", slices.Concat([]string{"restore", "--set", "bucket.count=8"}, old, dirs[:1])...)
	create(0, 1, "no majority", "--ends", e2e.WriteConfig(t, ends[0]))
	create(0, 0, "is node 0 of a new cluster", "--ends", e2e.WriteConfig(t, ends[0]+ends[2]))
	begin(0, "ready for clients")
	g.use(nodes[0].Server)
}

func TestSystemd_NodeWithFixedIndexIsReadyAlone(t *testing.T) {
	t.Parallel()
	s := launchWatched(t, true, filepath.Join(t.TempDir(), "data"), "--node-count", "3")
	s.awaitStatus(t, "waiting for the other nodes")
	s.awaitMessage(t, "WATCHDOG=1") // also while it waits, or systemd would kill it
	s.Stop(t)
}

func TestSystemd_DoesNotRestartARemovedNodeOrACopy(t *testing.T) {
	slowtest.Skip(t)
	g := newGrowing(t)
	g.begin("--set", "replication.factor=1", "--set", "bucket.count=1")
	removed := g.join()
	g.remove(1)
	removed.ExitCode(t)
	g.first.Stop(t)
	marked := []byte(`{"outdated": "node 0 has run elsewhere"}`)
	if err := os.WriteFile(filepath.Join(g.first.Dir, "peers.json"), marked, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, s := range []*e2e.Server{removed, g.first} {
		notifying, plain := launchUnit(t, s.Dir, s.Args...).ExitCode(t), e2e.Launch(t, s.Dir, s.Args...).ExitCode(t)
		if notifying != 78 || plain != 1 {
			t.Errorf("the exit code is %d under Type=notify, and %d otherwise", notifying, plain)
		}
	}
}

func TestSystemd_PrioritiesOnlyInTheJournal(t *testing.T) {
	t.Parallel()
	stream := `export JOURNAL_STREAM=$(stat -L -c %d:%i /proc/self/fd/2); exec "$@"`
	for prefix, script := range map[string]string{"<3>": stream, "": `JOURNAL_STREAM=1:1 exec "$@"`} {
		for _, mistake := range []string{"--users=missing", "--set=nonsense=1"} {
			_, _, log := e2e.RunToolIn(t, []string{"sh", "-c", script, "sh"}, "--log", "error", mistake)
			if !strings.HasPrefix(log, prefix) || prefix == "" && strings.HasPrefix(log, "<") {
				t.Errorf("want the prefix %q in %q", prefix, log)
			}
		}
	}
}
