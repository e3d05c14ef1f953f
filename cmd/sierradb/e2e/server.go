package e2e

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"sierradb/internal/testkit/servertest"
)

// SkipUnderRace leaves out a test that reads many events one by one. It takes minutes under the race
// detector, which sees the same code of the server in the tests with many connections.
func SkipUnderRace(t *testing.T) {
	t.Helper()
	if RaceDetector {
		t.Skip("reads many events one by one, which takes minutes under the race detector")
	}
}

// Eventually waits until f is true.
func Eventually(t *testing.T, what string, f func() bool) {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for begin := time.Now(); time.Since(begin) < Patience; <-tick.C {
		if f() {
			return
		}
	}
	t.Fatalf("waited in vain: %s", what)
}

// Patience is how long a test waits for something that should take
// milliseconds: long enough for a loaded machine, short enough to end.
const Patience = 30 * time.Second

// built is the server under test.
var built struct {
	once sync.Once
	dir  string
	path string
	err  error
}

// Binary builds the server, once for all tests, and returns its path. Tests
// that run under the race detector build it with the race detector, too:
// a test fails if that reports something about its servers.
func Binary(t *testing.T) string {
	t.Helper()
	built.once.Do(func() {
		// Another binary shows what an older version made of the same trouble.
		built.path = os.Getenv("SIERRADB_E2E_BINARY")
		if built.path != "" {
			return
		}
		built.dir, built.err = os.MkdirTemp("", "sierradb-e2e-")
		if built.err != nil {
			return
		}
		built.path = filepath.Join(built.dir, "sierradb")
		if runtime.GOOS == "windows" {
			built.path += ".exe"
		}
		built.err = Build(built.path, servertest.Server)
	})
	if built.err != nil {
		t.Fatal(built.err)
	}
	return built.path
}

// Build builds a program as the tests run: with the race detector or without.
func Build(to, path string) error {
	var options []string
	if RaceDetector {
		options = []string{"-race"}
	}
	return servertest.Build(context.Background(), to, path, options...)
}

// A Server is a running process of the binary under test.
type Server struct {
	*servertest.Process
	Addr string
	Dir  string
	Args []string
	Log  LogBuffer
}

// LogBuffer keeps what a process wrote to stderr.
type LogBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *LogBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *LogBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// Launch starts a server on a free port and does not wait for it.
func Launch(t *testing.T, dir string, args ...string) *Server {
	t.Helper()
	return LaunchAt(t, FreeAddr(t), dir, args...)
}

func LaunchAt(t *testing.T, addr, dir string, args ...string) *Server {
	t.Helper()
	return LaunchIn(t, nil, addr, dir, args...)
}

// LaunchIn starts a server through another command, which gets the server's command
// line as its last arguments.
func LaunchIn(t *testing.T, wrapper []string, addr, dir string, args ...string) *Server {
	t.Helper()
	return LaunchWith(t, nil, wrapper, addr, dir, args...)
}

// LaunchWith starts a server that inherits some open files.
func LaunchWith(t *testing.T, inherited []*os.File, wrapper []string, addr, dir string, args ...string) *Server {
	t.Helper()
	s := &Server{Addr: addr, Dir: dir, Args: args}
	line := append(slices.Clone(wrapper), Binary(t), "--dir", dir, "--client-address", addr)
	line = append(line, args...)
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Dir = filepath.Dir(dir) // where no configuration file lies about
	cmd.Env = append(servertest.Environ(), "XDG_RUNTIME_DIR="+RuntimeDir(t))
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = &s.Log, &s.Log, inherited
	var err error
	if s.Process, err = servertest.Start(cmd, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		s.Kill()
		if strings.Contains(s.Log.String(), "WARNING: DATA RACE") {
			t.Error("the race detector found something in the server")
		}
		if t.Failed() {
			t.Logf("log of the server at %s:\n%s", s.Addr, s.Log.String())
		}
	})
	return s
}

// runtimeDirs has the folder of each test, by its *testing.T.
var runtimeDirs sync.Map

// RuntimeDir returns where the nodes of a test find each other. In the user's own folder they would meet all other
// nodes on this machine that have the default cluster.name, and take those for members.
func RuntimeDir(t *testing.T) string {
	dir, ok := runtimeDirs.Load(t)
	if !ok {
		dir, _ = runtimeDirs.LoadOrStore(t, t.TempDir())
	}
	return dir.(string)
}

// Start starts a server in dir, or in a new directory for "", and waits until
// it answers.
func Start(t *testing.T, dir string, args ...string) *Server {
	t.Helper()
	if dir == "" {
		dir = filepath.Join(t.TempDir(), "data")
	}
	s := Launch(t, dir, args...)
	s.AwaitPing(t)
	return s
}

// Restart starts a server in the directory and with the arguments of one that
// has ended.
func (s *Server) Restart(t *testing.T) *Server {
	t.Helper()
	return Start(t, s.Dir, s.Args...)
}

// AwaitPing waits until the server answers PING.
func (s *Server) AwaitPing(t *testing.T) {
	t.Helper()
	if !s.AwaitOrEnd(t) {
		t.Fatalf("the server ended before it answered: %v\n%s", s.Cmd.ProcessState, s.Log.String())
	}
}

// AwaitOrEnd waits until the server answers PING. It returns false if the server ends instead.
func (s *Server) AwaitOrEnd(t *testing.T) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	err := s.Await(ctx, func() error { return servertest.Ping(s.Addr) })
	if err != nil && ctx.Err() != nil {
		t.Fatalf("the server at %s did not answer within %v\n%s", s.Addr, Patience, s.Log.String())
	}
	return err == nil
}

// AwaitLog waits until the server has logged a text.
func (s *Server) AwaitLog(t *testing.T, text string) {
	t.Helper()
	Eventually(t, fmt.Sprintf("the log says %q", text), func() bool { return strings.Contains(s.Log.String(), text) })
}

// Stop asks the server to end and wants it to do so in order.
func (s *Server) Stop(t *testing.T) {
	t.Helper()
	s.Signal(syscall.SIGTERM)
	if code := s.ExitCode(t); code != 0 {
		t.Fatalf("after SIGTERM the server ended with exit code %d, want 0\n%s", code, s.Log.String())
	}
}

// ExitCode waits for the end of the process.
func (s *Server) ExitCode(t *testing.T) int {
	t.Helper()
	if !s.Ended(Patience) {
		t.Fatalf("the server did not end within %v\n%s", Patience, s.Log.String())
	}
	return s.Cmd.ProcessState.ExitCode()
}

// FreeAddr finds a loopback address where nobody listens.
func FreeAddr(t *testing.T) string {
	t.Helper()
	free, err := servertest.FreeAddresses(1)
	if err != nil {
		t.Fatal(err)
	}
	return free[0]
}

// WriteConfig writes a configuration file and returns its path.
func WriteConfig(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "sierradb.toml")
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// RunTests runs the tests of a package, removes the server that they have built, and returns the exit code.
func RunTests(m *testing.M) int {
	code := m.Run()
	if built.dir != "" {
		os.RemoveAll(built.dir)
	}
	return code
}
