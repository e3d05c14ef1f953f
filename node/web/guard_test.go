package web

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

const browser = "Accept: text/html,*/*"

// refusal returns the scheme with which a request is asked to log in, and the body.
func (s *site) refusal(path string, headers ...string) (scheme, body string) {
	s.t.Helper()
	r, err := http.ReadResponse(s.send("GET "+path+" HTTP/1.0\r\n"+strings.Join(headers, "\r\n")+"\r\n\r\n"), nil)
	if err != nil {
		s.t.Fatal(err)
	}
	text, _ := io.ReadAll(r.Body)
	if r.StatusCode != http.StatusUnauthorized || r.Header.Get("Set-Cookie") != "" {
		s.t.Errorf("%s with %q: %s with %v", path, headers, r.Status, r.Header)
	}
	scheme, _, _ = strings.Cut(r.Header.Get("WWW-Authenticate"), " ")
	return scheme, string(text)
}

func TestLogin_BrowsersGetAPageAndProgramsAChallenge(t *testing.T) {
	s := newSite(t, "app #\n")
	for _, c := range []struct{ path, accept, login, scheme, part string }{
		{"/", browser, "", "Form", `<form id="login">`},
		{"/stream?stream=a", browser, as("app:wrong"), "Form", "not valid any more"},
		{"/", "Accept: */*", "", "Basic", "expected the name"},
		{"/login?check", "Accept: */*", as("app:wrong"), "Basic", "expected the name"},
		{"/login?dialog", browser, "", "Basic", "expected the name"},
		{"/metrics", browser, "", "Basic", "expected the name"},
		{"/debug/pprof/heap", browser, "", "Basic", "expected the name"},
		{"/logout", "Accept: */*", as("app:pw"), "Basic", "log out"},
	} {
		if scheme, body := s.refusal(c.path, c.accept, c.login); scheme != c.scheme || !strings.Contains(body, c.part) {
			t.Errorf("%+v: got %s with %s", c, scheme, body)
		}
	}
	if got := s.get(200, "/", "Accept: text/event-stream", as("app:wrong")); !strings.HasPrefix(got, "event: ended") {
		t.Errorf("a live page gets %q", got)
	}
}

func TestLogin_OnlyItsOwnFilesNeedNoPassword(t *testing.T) {
	s := newSite(t, "app #\n")
	s.get(200, "/static/login.js")
	s.get(400, "/static/..%2Ftemplates%2Flayout.html")
	for _, path := range []string{"/static/", "/static/a/b", "/logout/", "/login", "/download"} {
		s.get(401, path)
	}
	newSite(t, "").get(403, "/static/login.js", "X-Forwarded-For: 192.0.2.1")
}

func TestGuard_ForeignPagesMayOnlyLink(t *testing.T) {
	s := newSite(t, "app #\n")
	for _, path := range []string{"/", "/download", "/metrics"} {
		for _, site := range []string{"Sec-Fetch-Site: same-site", "Sec-Fetch-Site: cross-site"} {
			for _, use := range []string{"empty", "image", "script", "iframe"} {
				s.get(403, path, as("app:pw"), site, "Sec-Fetch-Dest: "+use)
			}
			s.get(200, path, as("app:pw"), site, "Sec-Fetch-Dest: document")
		}
		s.get(200, path, as("app:pw"), "Sec-Fetch-Site: same-origin", "Sec-Fetch-Dest: empty")
	}
}
