package console

import (
	"bufio"
	"context"
	"errors"
	"html"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/core/access"
	"sierradb/node"
	"sierradb/node/tcp"
)

func TestMain(m *testing.M) {
	loadMax, turnTime, rowsFresh = time.Hour, time.Hour, 0
	partMax, glanceRest = time.Hour, 10*time.Millisecond
	workRest, readersRest = 0, 0
	m.Run()
}

// A site is the console of a real node, as one user sees it.
type site struct {
	t         *testing.T
	node      *node.DB
	db        *client.Client
	dial      func(context.Context, string, string) (net.Conn, error)
	url, user string
}

// usersWith returns admin and the users on some lines, in which # stands for the hash of the password.
func usersWith(t *testing.T, lines string) *access.Users {
	t.Helper()
	lines = "admin # read=* write=* admin=yes\n" + lines + "\n"
	users, err := access.Parse(strings.ReplaceAll(lines, "#", access.HashOf("secret").String()))
	check(t, err)
	return users
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newSite(t *testing.T, users string) site {
	db, err := node.OpenMemory(node.Options{SegmentSize: 32 << 20, Users: usersWith(t, users)})
	check(t, err)
	ln := tcp.NewLocal()
	pages := http.NewServeMux()
	pages.Handle("/", New(ln.Dial, func() *access.Users { return db.Policy().Users }))
	pages.Handle("/static/{file}", Public())
	server, web := tcp.Serve(db, ln, tcp.Options{}), httptest.NewServer(pages)
	c, err := client.New(client.Options{Addr: "local:0", Dial: ln.Dial, User: "admin", Password: "secret"})
	check(t, err)
	t.Cleanup(func() {
		web.Close()
		check(t, errors.Join(c.Close(), server.Shutdown(context.Background()), db.Close()))
	})
	awaitLeaders(t, c)
	return site{t, db, c.WithStrict(false), ln.Dial, web.URL, "admin"} // the console must show any stream id or tag
}

// awaitLeaders waits for the first elections, which end after the database has opened.
func awaitLeaders(t *testing.T, c *client.Client) {
	t.Helper()
	for {
		state, err := c.Cluster(t.Context())
		check(t, err)
		if !slices.ContainsFunc(state.Buckets, func(b client.ClusterBucket) bool { return b.State != "ok" }) {
			return
		}
	}
}

func (s site) as(user string) site {
	s.user = user
	return s
}

func (s site) append(e client.NewEvent) string {
	s.t.Helper()
	placed, err := s.db.Append(s.t.Context(), e)
	check(s.t, err)
	return placed.ID.String()
}

func (s site) open(path, accept string) *http.Response {
	s.t.Helper()
	address := s.url + "/" + strings.TrimLeft(path, "./") // it may be a link
	r, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, address, nil)
	check(s.t, err)
	r.Header.Set("Accept", accept)
	if s.user != "" {
		r.SetBasicAuth(s.user, "secret")
	}
	answer, err := (&http.Client{Timeout: 3 * time.Minute}).Do(r)
	check(s.t, err)
	s.t.Cleanup(func() { answer.Body.Close() })
	return answer
}

// get returns a page, which must have a status and contain some parts, or lack those that begin with "!".
func (s site) get(path string, status int, parts ...string) string {
	s.t.Helper()
	answer := s.open(path, "text/html")
	body, err := io.ReadAll(answer.Body)
	check(s.t, err)
	if answer.StatusCode != status || (answer.Header.Get("WWW-Authenticate") != "") != (status == 401) {
		s.t.Fatalf("%s: got %s, %v, want %d\n%.3000s", path, answer.Status, answer.Header, status, body)
	}
	for _, part := range parts {
		if text, not := strings.CutPrefix(part, "!"); strings.Contains(string(body), text) == not {
			s.t.Fatalf("%s: want %q in\n%.3000s", path, part, body)
		}
	}
	return string(body)
}

// walk returns a page and all that are reached from it by links with a label.
func (s site) walk(path, label string) (all string) {
	s.t.Helper()
	for {
		page := s.get(path, 200)
		all += page
		next := found(page, `href="([^"]*)"[^>]*>`+label+`<`)
		if next == nil {
			return all
		}
		path = next[0]
	}
}

// live opens a live page, and returns a function that reads it up to a line that contains some text.
func (s site) live(path string) (await func(text string)) {
	lines := bufio.NewReader(s.open(path, eventStream).Body)
	return func(text string) {
		s.t.Helper()
		for line, err := "", error(nil); !strings.Contains(line, text); {
			if line, err = lines.ReadString('\n'); err != nil || strings.Contains(line, "\r") {
				s.t.Fatalf("%s: got %q, %v while waiting for %q", path, line, err, text)
			}
		}
	}
}

func found(page, pattern string) (all []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(page, -1) {
		all = append(all, html.UnescapeString(m[1]))
	}
	return all
}
