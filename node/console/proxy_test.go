package console

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"sierradb/client"
)

// behindProxy returns the site as a proxy serves it below a path, of which the node is told nothing.
func (s site) behindProxy(prefix string) site {
	node, err := url.Parse(s.url)
	check(s.t, err)
	proxy := httptest.NewServer(http.StripPrefix(prefix, httputil.NewSingleHostReverseProxy(node)))
	s.t.Cleanup(proxy.Close)
	s.url = proxy.URL + prefix
	return s
}

// TestBelowPath follows every address on every page as a browser would.
func TestBelowPath(t *testing.T) {
	s := newSite(t, "default read=order-*").behindProxy("/tools/events")
	id := s.append(client.NewEvent{Stream: "order-a:b/c", Name: "Placed", Payload: []byte(`{}`)})
	readable := id
	for range 51 { // enough for a second page of streams and of results
		s.append(client.NewEvent{Stream: "other-" + id, Name: "Filler"})
		id = s.append(client.NewEvent{Stream: "other-" + id, Name: "Paid", Metadata: []byte(`{"$causationId":"` + id + `"}`)})
	}
	s.do("EGROUP", "CREATE", "a:b/../c", "FROM", "0", "PREFIX", "other-")
	for range rowsMax + 1 {
		s.park("a:b/../c")
	}
	// These are typed, or sent by a form. Pages that don't exist have links too, and at any depth.
	starts := map[string]int{
		"/": 200, "/?prefix=" + id: 200, "/search?events=Paid": 200, "/login": 200, "/stream": 400,
		"/nothing": 404, "/stream/": 404, "/static/": 404, "/a/b/c": 404, "/a%2Fb/c": 404,
	}
	seen := make(map[string]bool)
	var visit func(s site, path string, status int)
	visit = func(s site, path string, status int) {
		base, err := url.Parse(s.url + path)
		check(t, err)
		for _, link := range found(s.get(path, status), `(?:href|src|action)="([^"]*)"`) {
			to, err := base.Parse(link)
			check(t, err)
			to.Fragment = ""
			next, below := strings.CutPrefix(to.String(), s.url+"/")
			if !below {
				t.Fatalf("%s: %q leads to %s", path, link, to)
			}
			kind := s.user + " " + next
			if !strings.Contains(next, "order-") { // one of the many others stands for all
				kind = s.user + " " + to.Path + strings.Join(found(next, `[?&]([^=]*)`), " ")
			}
			next = "/" + next
			if next == "/event" { // its form requires an id
				next += "?id=" + readable
			}
			if next != path && !seen[kind] {
				seen[kind], seen[to.Path] = true, true
				if strings.HasPrefix(next, "/login") && s.user == "" {
					visit(s, next, 401)
				} else {
					visit(s, next, 200)
				}
			}
		}
	}
	for path, status := range starts {
		visit(s, path, status)
	}
	visit(s.as(""), "/", 200)
	const pages = "streams stream latest search event related consumers groups group cluster login download " +
		"static/pages.js"
	for page := range strings.FieldsSeq(pages) {
		if !seen["/tools/events/"+page] {
			t.Errorf("no link leads to %s", page)
		}
	}
	s.live("/latest")(`href="event?`)
}
