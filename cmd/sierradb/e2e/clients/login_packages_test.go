package clients

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
	"sierradb/node"
	"sierradb/node/tcp"
)

// A loginStep says what the client of a name is to do: open, append, read, streams, until_end, or next, which takes an
// event from its loop over the stream. The answer begins with a version, a count, or the code of an error.
type loginStep struct {
	Do       string `json:"do"`
	Name     string `json:"name"`
	URL      string `json:"url,omitempty"`
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	CA       string `json:"ca,omitempty"`
	Stream   string `json:"stream,omitempty"`
	After    string `json:"after,omitempty"`
}

// A stepper is a program on one of our packages. Its clients retry for an hour, so an error that comes was final.
type stepper struct {
	t       *testing.T
	begin   func(loginStep)
	answers chan string
}

func (p *stepper) await(want string) string {
	p.t.Helper()
	select {
	case got := <-p.answers:
		if !strings.HasPrefix(got+" ", want+" ") || strings.Contains(got, "sesame") {
			p.t.Fatalf("got %q, want %s and no password", got, want)
		}
		return got
	case <-time.After(e2e.Patience):
		p.t.Fatalf("no answer, want %s", want)
		return ""
	}
}

func (p *stepper) open(name string, s loginStep) {
	p.t.Helper()
	s.Do, s.Name = "open", name
	p.begin(s)
	p.await("ok")
}

func (p *stepper) want(want, name, do, stream string) string {
	p.t.Helper()
	p.begin(loginStep{Do: do, Name: name, Stream: stream})
	return p.await(want)
}

// TestLogin_Packages takes our packages through the same logins, refusals and revocations.
func TestLogin_Packages(t *testing.T) {
	slowtest.Long(t)
	python := os.Getenv("SIERRADB_E2E_PYTHON")
	denying, distant := denyingNode(t), distantNode(t)
	for name, command := range map[string][]string{
		"go":         nil,
		"python":     {python, "package_steps.py"},
		"asyncio":    {python, "package_steps.py", "asyncio"},
		"typescript": {"node", "package_steps.cjs"},
	} {
		t.Run(name, func(t *testing.T) {
			p := &stepper{t: t, answers: make(chan string, 1)}
			if command == nil {
				p.runGo()
			} else {
				p.runScript(command)
			}
			const app = "app # read=order-* write=order-*"
			s := e2e.StartGuarded(t, app, "default # read=order-*", "less # read=*", "other # read=*", "gone # read=*")
			p.logIn(s, denying, distant)
			p.keepToStreams(s)
			p.fallBehind(s)

			e2e.AppendTo(t, s.Admin, "order-9", "")
			for _, user := range []string{"less", "other", "gone"} {
				p.open(user, loginStep{URL: s.Host, User: user, Password: e2e.Password, CA: s.CA})
				p.want("0", user, "next", "order-9")
			}
			p.begin(loginStep{Do: "next", Name: "gone", Stream: "order-9"})
			e2e.PutUsers(t, s.Users, app, "less # read=order-*", "other # read=prices")
			p.await("WRONGPASS")
			e2e.AppendTo(t, s.Admin, "order-9", "")
			p.want("1", "less", "next", "order-9")
			p.want("NOPERM", "other", "next", "order-9")
		})
	}
}

// denyingNode returns the address of a node that lacks the users of its cluster.
func denyingNode(t *testing.T) string {
	c, dir := e2e.NewCluster(t), t.TempDir()
	secret := e2e.PutText(t, filepath.Join(dir, "secret"), "what all the nodes share")
	c.Launch(t, 0, filepath.Join(dir, "0"), "--secret-file", secret)
	users := e2e.PutUsers(t, filepath.Join(dir, "users"))
	c.Launch(t, 1, filepath.Join(dir, "1"), "--secret-file", secret, "--users", users)
	c.Launch(t, 2, filepath.Join(dir, "2"), "--secret-file", secret, "--users", users)
	e2e.AwaitRefusal(t, c.Nodes[0].Addr, "DENIED")
	return c.Nodes[0].Addr
}

// distantNode returns the address of a node without users, for which all clients come from another machine. Unlike a
// denyingNode, it closes the connection after its error.
func distantNode(t *testing.T) string {
	db, err := node.OpenMemory(node.Options{Buckets: 1, SegmentSize: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := tcp.Serve(db, distantListener{ln}, tcp.Options{Loops: tcp.NoLoops})
	t.Cleanup(func() {
		server.Shutdown(context.Background())
		db.Close()
	})
	return ln.Addr().String()
}

type distantListener struct{ net.Listener }

func (l distantListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return distantConn{nc.(*net.TCPConn)}, nil
}

type distantConn struct{ *net.TCPConn }

func (distantConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(203, 0, 113, 7)} }

func (p *stepper) logIn(s *e2e.GuardedServer, denying, distant string) {
	const app = "app:" + e2e.PasswordInURL + "@"
	for i, c := range []struct {
		want string
		loginStep
	}{
		{"0", loginStep{URL: "redis://" + app + s.Addr}},
		{"0", loginStep{URL: "redis://:" + e2e.PasswordInURL + "@" + s.Addr}},
		{"0", loginStep{URL: "rediss://" + app + s.Host, CA: s.CA}},
		{"0", loginStep{URL: s.Addr, Password: e2e.Password}},
		{"0", loginStep{URL: "redis://nobody:wrong@" + s.Addr, User: "app", Password: e2e.Password}},
		{"0", loginStep{URL: "redis://" + app + denying + "," + s.Addr}},
		{"0", loginStep{URL: "rediss://" + app + s.Addr + "," + s.Host, CA: s.CA}},
		{"NOAUTH", loginStep{URL: s.Addr}},
		{"WRONGPASS", loginStep{URL: "redis://app:sesame@" + s.Addr}},
		{"CERTIFICATE", loginStep{URL: "rediss://" + app + s.Host}},
		{"CERTIFICATE", loginStep{URL: app + s.Addr + "," + s.Addr, CA: s.CA}}, // it is for another name
		{"DENIED", loginStep{URL: denying}},
		{"DENIED", loginStep{URL: "redis://" + app + denying + "," + denying}},
		{"0", loginStep{URL: "redis://" + app + distant + "," + s.Addr}},
		{"DENIED", loginStep{URL: distant}},
		{"DENIED", loginStep{URL: "redis://" + app + distant + "," + distant}},
	} {
		name := fmt.Sprint("login", i)
		p.t.Log(c.URL)
		p.open(name, c.loginStep)
		if got := p.want(c.want, name, "read", "order-1"); c.want == "DENIED" && !strings.Contains(got, "users") {
			p.t.Errorf("the error lacks the node's reason: %s", got)
		}
		if c.want != "0" {
			p.want(c.want, name, "append", "order-1")
			p.want(c.want, name, "next", "order-1")
		}
	}
}

// keepToStreams does everything as a user who has only some streams.
func (p *stepper) keepToStreams(s *e2e.GuardedServer) {
	p.open("app", loginStep{URL: s.Addr, User: "app", Password: e2e.Password})
	p.want("0", "app", "until_end", "order-1")
	p.want("0", "app", "append", "order-1")
	p.want("1", "app", "append", "order-1")
	p.want("2", "app", "read", "order-1")
	p.want("1", "app", "streams", "order-")
	p.want("2", "app", "until_end", "order-1")
	p.begin(loginStep{Do: "until_end", Name: "app", Stream: "order-1", After: "latest"})
	p.await("0")
	for _, do := range []string{"append", "read", "streams", "until_end", "next"} {
		p.want("NOPERM", "app", do, "prices")
	}
	p.awaitLags(s) // loops that have ended are no consumers
}

// fallBehind has two loops of one client, of which one is stuck while the other goes on.
func (p *stepper) fallBehind(s *e2e.GuardedServer) {
	p.begin(loginStep{Do: "next", Name: "app", Stream: "order-1", After: "latest"})
	p.awaitLags(s, "0")
	e2e.AppendTo(p.t, s.Admin, "order-1", "")
	p.await("2")
	for range 5 {
		e2e.AppendTo(p.t, s.Admin, "order-1", "")
	}
	p.begin(loginStep{Do: "next", Name: "app", Stream: "order-2"})
	p.awaitLags(s, "0", "6") // the loop has not confirmed the event in its hand
	e2e.AppendTo(p.t, s.Admin, "order-2", "")
	p.await("0")
	for version := 3; version < 8; version++ {
		p.want(fmt.Sprint(version), "app", "next", "order-1")
	}
	p.begin(loginStep{Do: "next", Name: "app", Stream: "order-1"})
	p.awaitLags(s, "0", "1")
	e2e.AppendTo(p.t, s.Admin, "order-1", "")
	p.await("8")
}

// awaitLags waits until the lags of the connections called app match these patterns, in ascending order.
func (p *stepper) awaitLags(s *e2e.GuardedServer, want ...string) {
	p.t.Helper()
	field, wanted := regexp.MustCompile(` name=app .* lag=(\d+)`), regexp.MustCompile("^"+strings.Join(want, " ")+"$")
	e2e.Eventually(p.t, fmt.Sprint("the lags are ", want), func() bool {
		var lags []string
		list := s.Admin.Must(p.t, "CLIENT", "LIST")
		for _, m := range field.FindAllStringSubmatch(list.Text(), -1) {
			lags = append(lags, m[1])
		}
		slices.Sort(lags)
		return wanted.MatchString(strings.Join(lags, " "))
	})
}

func (p *stepper) runScript(command []string) {
	e2e.NeedClients(p.t)
	cmd := exec.CommandContext(p.t.Context(), command[0], command[1:]...)
	cmd.Dir, cmd.Stderr = filepath.Join("../testdata", "clients"), os.Stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { cmd.Wait() })
	go func() {
		defer close(p.answers)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			p.answers <- lines.Text()
		}
	}()
	p.begin = func(s loginStep) {
		if err := json.NewEncoder(in).Encode(s); err != nil {
			p.t.Fatal(err)
		}
	}
}

func (p *stepper) runGo() {
	g := &goSteps{p.t, map[string]*client.Client{}, map[string]func() (client.Event, error, bool){}}
	p.begin = func(s loginStep) {
		go func() {
			answer, err := g.take(p.t.Context(), s)
			for code, sentinel := range map[string]error{
				"NOAUTH": client.ErrNoAuth, "WRONGPASS": client.ErrWrongPass, "NOPERM": client.ErrNoPerm,
				"DENIED": client.ErrDenied, "CERTIFICATE": client.ErrCertificate,
			} {
				if errors.Is(err, sentinel) {
					p.answers <- code + " " + err.Error()
					return
				}
			}
			if err != nil {
				answer = "failed: " + err.Error()
			}
			p.answers <- fmt.Sprint(answer)
		}()
	}
}

// goSteps is for the Go client what the scripts are for the others.
type goSteps struct {
	t       *testing.T
	clients map[string]*client.Client
	loops   map[string]func() (client.Event, error, bool)
}

func (g *goSteps) take(ctx context.Context, s loginStep) (any, error) {
	db, after := g.clients[s.Name], strings.ToUpper(s.After)
	switch s.Do {
	case "open":
		o := client.Options{Addr: s.URL, Name: s.Name, User: s.User, Password: s.Password}
		o.Retry.For = time.Hour
		if s.CA != "" {
			o.TLS = &tls.Config{RootCAs: e2e.AuthorityIn(g.t, s.CA)}
		}
		db, err := client.New(o)
		if err != nil {
			return nil, err
		}
		g.clients[s.Name] = db
		g.t.Cleanup(func() { db.Close() })
		return fmt.Sprintf("ok %#v", db), nil
	case "append":
		placed, err := db.Append(ctx, client.NewEvent{Stream: s.Stream, Name: "Made"})
		return placed.Version, err
	case "read":
		return countItems(db.ScanStream(ctx, s.Stream, client.ScanOptions{}))
	case "streams":
		return countItems(db.Streams(ctx, s.Stream))
	case "until_end":
		return countItems(db.Follow(ctx, client.Streams(s.Stream).UntilEnd(), after))
	}
	loop := s.Name + " " + s.Stream
	if g.loops[loop] == nil {
		g.loops[loop], _ = iter.Pull2(db.Follow(ctx, client.Streams(s.Stream), after))
	}
	e, err, _ := g.loops[loop]()
	return e.Version, err
}

func countItems[T any](items iter.Seq2[T, error]) (n int, err error) {
	for _, err = range items {
		n++
	}
	return n, err
}

// TestLogin_SeveralStreams follows streams of all buckets as a user without read=*, and goes on from each position.
func TestLogin_SeveralStreams(t *testing.T) {
	s := e2e.StartGuarded(t, "app # read=order-*")
	db, err := client.New(client.Options{Addr: s.Addr, User: "app", Password: e2e.Password})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	ctx, cancel := context.WithTimeout(t.Context(), e2e.Patience)
	defer cancel()
	streams := []string{"order-none"}
	for i := range 10 {
		streams = append(streams, fmt.Sprint("order-", i))
	}
	for i := range 20 {
		e2e.AppendTo(t, s.Admin, streams[1+i%10], "")
		e2e.AppendTo(t, s.Admin, fmt.Sprint("hidden-", i), "")
	}
	what, left, last := client.Streams(streams...).UntilEnd(), 20, ""
	want := func(position string, events int) {
		t.Helper()
		if n, err := countItems(db.Follow(ctx, what, position)); n != events || err != nil {
			t.Fatalf("behind %q: %d events, %v; want %d", position, n, err, events)
		}
	}
	want(client.Start, 20)
	want(client.Latest, 0)
	for e, err := range db.Follow(ctx, what, client.Start) {
		left, last = left-1, e.Position
		if err != nil || e.More != (left > 0) {
			t.Fatalf("with %d events left: More is %v, error %v", left, e.More, err)
		}
		want(last, left)
	}
	others := client.Streams("order-1", "order-77").UntilEnd()
	if _, err := countItems(db.Follow(ctx, others, last)); !errors.Is(err, client.ErrInvalidArg) {
		t.Errorf("with the position of other streams: %v, want INVALIDARG", err)
	}
}
