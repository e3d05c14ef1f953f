package e2e

import (
	"net/http"
	"strings"
	"testing"

	"sierradb/client"
)

func (s *Server) Cluster(t *testing.T) client.Cluster {
	t.Helper()
	db, err := client.New(client.Options{Addr: s.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	c, err := db.Cluster(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// ECluster returns the reply to ECLUSTER with some arguments, as text.
func (s *Server) ECluster(t *testing.T, args string) string {
	t.Helper()
	c := Dial(t, s.Addr)
	defer c.Close()
	v, err := c.Do(strings.Fields("ECLUSTER " + args)...)
	if err != nil {
		t.Fatal(err)
	}
	text := v.Text()
	for _, line := range v.Elems {
		text += line.Text() + "\n"
	}
	return text
}

func (s *Server) WantReply(t *testing.T, args string, parts ...string) {
	t.Helper()
	got := s.ECluster(t, args)
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Fatalf("ECLUSTER %s is answered\n%s\nwant %q", args, got, part)
		}
	}
}

func (s *Server) WantRefusal(t *testing.T, args string, parts ...string) {
	t.Helper()
	s.WantReply(t, args, append(parts, "INVALIDARG ")...)
}

func (s *Server) AwaitLine(t *testing.T, text string) {
	t.Helper()
	Eventually(t, "ECLUSTER says "+text, func() bool { return strings.Contains(s.ECluster(t, ""), text) })
}

// WantEnd wants the process to end by itself, and to say why.
func (s *Server) WantEnd(t *testing.T, code int, parts ...string) {
	t.Helper()
	got := s.ExitCode(t)
	for _, part := range parts {
		if got != code || !strings.Contains(s.Log.String(), part) {
			t.Fatalf("%q ends with %d, want %d and %q:\n%s", s.Args, got, code, part, s.Log.String())
		}
	}
}

func (s *Server) AwaitReady(t *testing.T) {
	t.Helper()
	Eventually(t, s.Addr+" is ready", func() bool {
		r, err := http.Head("http://" + s.Addr + "/readyz")
		return err == nil && r.StatusCode == http.StatusOK
	})
}
