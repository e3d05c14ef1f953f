package embedded_test

import (
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/node"
	"sierradb/node/embedded"
)

var small = node.Options{SegmentSize: 1 << 20, Buckets: 1}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, dir, addr string) *embedded.Store {
	t.Helper()
	s, err := embedded.Open(dir, embedded.Options{Addr: addr, Node: small})
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	return s
}

func TestOpen_KeepsEvents(t *testing.T) {
	dir := t.TempDir()
	first := client.NewEvent{Stream: "user-1", Name: "Created", Expected: client.Empty}
	s := open(t, dir, "")
	if s.Addr() != "" {
		t.Errorf("the store listens on %s", s.Addr())
	}
	_, err := s.Client.Append(t.Context(), first)
	must(t, err)
	must(t, s.Close())
	if _, err := open(t, dir, "").Client.Append(t.Context(), first); !errors.Is(err, client.ErrWrongVersion) {
		t.Errorf("the second append gives %v, want a conflict", err)
	}
}

func TestOpen_ServesPort(t *testing.T) {
	s := open(t, t.TempDir(), "127.0.0.1:0")
	other, err := client.New(client.Options{Addr: s.Addr()})
	must(t, err)
	defer other.Close()
	_, err = other.Append(t.Context(), client.NewEvent{Stream: "user-1", Name: "Welcomed"})
	must(t, err)
	_, err = other.Do(t.Context(), "PING") // the append is counted by the time of the next reply
	must(t, err)
	for path, want := range map[string]string{
		"/stream?stream=user-1": "Welcomed", "/metrics": "sierradb_command_duration_seconds_count",
	} {
		reply, err := http.Get("http://" + s.Addr() + path)
		must(t, err)
		page, err := io.ReadAll(reply.Body)
		must(t, errors.Join(err, reply.Body.Close()))
		if !strings.Contains(string(page), want) {
			t.Errorf("%s lacks %q:\n%s", path, want, page)
		}
	}
	must(t, s.Close()) // although a client and a browser are still connected
}

func TestOpen_ReleasesDirectoryAfterFailure(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer taken.Close()
	dir := t.TempDir()
	if _, err := embedded.Open(dir, embedded.Options{Addr: taken.Addr().String(), Node: small}); err == nil {
		t.Fatal("the store has opened a port that is taken")
	}
	open(t, dir, "")
}
