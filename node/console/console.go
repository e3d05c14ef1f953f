// Package console serves the console: the web pages on which people look at streams, events, consumers and the
// cluster. The console is an ordinary client of its node. Each HTTP request logs in with its own name and password, so
// the console shows nothing that commands or the metrics would not show.
//
// The work of each page is limited, and a page says what it has left out. On a large store, these limits show:
//   - The overview has 20 categories, and counts 100 streams in each. It reads every 2 seconds, or less often with many
//     buckets, groups or partitions, and its reads count in its own chart of read events.
//   - The latest events cover 1,024 partitions, and the consumers the worst 100 readers of each node.
//   - For a user without read=*, a search and an event's transaction cover 64 of the user's prefixes.
//   - The first search for the effects of an event reads 1,000 nearby events in each partition, because $causationId
//     has no index. The effects are in order only within each page.
//   - An event's page has 50 events of its transaction on each side, and its state in 50 groups.
//   - JSON of more than 1 MiB is shown without indents, in parts of 16 KiB. A download must end within 5 minutes, and
//     a node serves two at a time.
//   - A list has the server's order only for its first 64 MiB of events.
package console

import (
	"context"
	"embed"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"sierradb/client"
	"sierradb/core/access"
	"sierradb/node/internal/activity"
)

//go:embed static templates
var files embed.FS

// Dial opens a connection to the node, as [client.Options.Dial] does.
type Dial = func(ctx context.Context, network, addr string) (net.Conn, error)

// turnsMax is how many pages read at a time. Each holds a whole reply, which no limit of the node counts any more.
const turnsMax = 2

// These are variables so that tests don't depend on the speed of their machine.
var (
	loadMax  = 10 * time.Second // to wait for a turn and read
	turnTime = 2 * time.Second  // after which a turn is spent
)

// A page is the data of a template. It keeps only what it shows of an event, never the whole.
type page interface {
	// load reads from the node. A live page is loaded again and again.
	load(ctx context.Context, v *visit) error
	Title() string
}

// An endpoint answers the requests for one kind of page.
type endpoint struct {
	dial  Dial
	users func() *access.Users
	name  string // of its template
	parse func(*query) page
	turns chan struct{}
	lives chan struct{} // the places of live pages; nil: this one never changes
}

// New returns the handler of all pages. users returns those that the node has now. Its caller checks passwords, serves
// [Public], and sets the headers that restrict the browser.
func New(dial Dial, users func() *access.Users) http.Handler {
	turns, lives := make(chan struct{}, turnsMax), make(chan struct{}, livesMax)
	mux := http.NewServeMux()
	// These pages have turns of their own, since they are wanted most while reads wait for a leader.
	glances := make(chan struct{}, turnsMax)
	overview := &endpoint{dial, users, "overview", parseOverview, glances, lives}
	streams := &endpoint{dial, users, "streams", parseStreams, turns, lives}
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		// With its parameters, the list of streams has a second address, which bookmarks and other programs have.
		if q := parseQuery(r.URL.RawQuery); q.err != nil || slices.ContainsFunc(streamsParameters, q.Has) {
			streams.ServeHTTP(w, r)
		} else {
			overview.ServeHTTP(w, r)
		}
	})
	mux.Handle("GET /consumers", &endpoint{dial, users, "consumers", parseConsumers, glances, lives})
	mux.Handle("GET /cluster", &endpoint{dial, users, "cluster", parseCluster, make(chan struct{}, turnsMax), lives})
	mux.Handle("GET /streams", streams)
	mux.Handle("GET /stream", &endpoint{dial, users, "stream", parseStream, turns, lives})
	mux.Handle("GET /latest", &endpoint{dial, users, "latest", parseLatest, turns, lives})
	mux.Handle("GET /search", &endpoint{dial, users, "search", parseSearch, turns, nil})
	mux.Handle("GET /event", &endpoint{dial, users, "event", parseEvent, turns, nil})
	mux.Handle("GET /related", &endpoint{dial, users, "related", parseRelated, turns, nil})
	mux.Handle("GET /groups", &endpoint{dial, users, "groups", parseGroups, turns, lives})
	mux.Handle("GET /group", &endpoint{dial, users, "group", parseGroup, turns, lives})
	mux.Handle("GET /download", &downloads{endpoint{dial: dial, users: users, turns: make(chan struct{}, turnsMax)}})
	mux.HandleFunc("GET /login", serveLogin)
	mux.HandleFunc("GET /", notFound)
	return mux
}

func (e *endpoint) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := e.serve(w, r); err != nil {
		fail(w, r, err)
	}
}

func (e *endpoint) serve(w http.ResponseWriter, r *http.Request) error {
	q := parseQuery(r.URL.RawQuery)
	f := frameFor(r, e.name, e.parse(q))
	f.Query = q
	if q.err != nil {
		return f.keepForm(w, q.err)
	}
	v := e.visit(r)
	defer v.disconnect()
	f.Live = e.lives != nil
	if f.Live && r.Header.Get("Accept") == eventStream {
		e.follow(w, r, v, f)
		return nil
	}
	html, err := e.render(r.Context(), v, f, "layout")
	if err != nil {
		return f.keepForm(w, err)
	}
	v.disconnect() // before a slow browser can keep its buffers alive
	respond(w, http.StatusOK, html)
	return nil
}

// visit returns one with the login of a request.
func (e *endpoint) visit(r *http.Request) *visit {
	_, password, _ := r.BasicAuth()
	v := &visit{users: e.users, options: client.Options{
		Addr: "local:0", Name: clientName, User: userOf(r), Password: password,
		Connections: 1, Retry: client.Retry{For: time.Second},
	}}
	v.options.Dial = v.counting(e.dial)
	return v
}

// awaitTurn returns the function that ends the turn.
func (e *endpoint) awaitTurn(ctx context.Context) (end func(), _ error) {
	select {
	case e.turns <- struct{}{}:
		return func() { <-e.turns }, nil
	case <-ctx.Done():
		return nil, &failure{http.StatusServiceUnavailable, "The node is busy with other pages. Try again in a moment."}
	}
}

// render loads a page in its turn, and returns a part of it.
func (e *endpoint) render(ctx context.Context, v *visit, f frame, part string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, loadMax)
	defer cancel()
	endTurn, err := e.awaitTurn(ctx)
	if err != nil {
		return nil, err
	}
	defer endTurn()
	if err := v.turn(ctx, func(ctx context.Context) error { return f.Page.load(ctx, v) }); err != nil {
		return nil, err
	}
	return f.execute(part)
}

func frameFor(r *http.Request, name string, p page) frame {
	return frame{Name: name, User: userOf(r), Cluster: activity.From(r.Context()).Cluster, Root: rootOf(r), Page: p}
}

// rootOf returns the way from a request's address to the first page. An escaped slash is no level to a browser.
func rootOf(r *http.Request) string {
	if levels := strings.Count(r.URL.EscapedPath(), "/"); levels > 1 {
		return strings.Repeat("../", levels-1)
	}
	return "./"
}

func respond(w http.ResponseWriter, status int, html []byte) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	w.Write(html)
}
