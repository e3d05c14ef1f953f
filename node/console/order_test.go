package console

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/core/access"
)

// TestListsFollowTheServer: timestamps descend, and long runs of other events lie between the related ones.
func TestListsFollowTheServer(t *testing.T) {
	s := newSite(t, "app # read=order-*")
	var related, all []string
	var id string
	for i := range 30 {
		stream, name := fmt.Sprint("order-", i*i%7), fmt.Sprint("Step", i)
		e := client.NewEvent{Stream: stream, Name: name, Time: time.Unix(int64(1000-i), 0), Metadata: causedBy(id)}
		if appended := s.append(e); i == 0 {
			id = appended
		}
		related, all = append(related, name), append(all, name)
		if i < 5 {
			_, err := s.db.AppendAll(t.Context(),
				slices.Repeat([]client.NewEvent{{Stream: stream, Name: "Filler"}}, 2*orderWindow)...)
			check(t, err)
			all = append(all, slices.Repeat([]string{"Filler"}, 2*orderWindow)...)
		}
	}
	slices.Reverse(all)
	f := func(s site, path string, want []string) {
		t.Helper()
		if got := found(s.get(path, 200), `(?s)<td><a href="event.*?>(Step\d+|Filler)<`); !slices.Equal(got, want) {
			t.Errorf("%s shows %s %q, want %q", path, s.user, got, want)
		}
	}
	for _, s := range []site{s, s.as("app")} {
		f(s, "/latest", all[:rowsMax])
		f(s, "/related?stream=order-0&version=0", related)
		f(s, "/search?prefix=order-&events=Step5,Step6,Step7,Step8", related[5:9])
	}
}

func TestLatest_ReadsFewEventsOfOlderSources(t *testing.T) {
	s := newSite(t, "")
	const streams = 20
	for i := range streams {
		e := client.NewEvent{Stream: fmt.Sprint("order-", i), Name: fmt.Sprint("Step", i)}
		_, err := s.db.AppendAll(t.Context(), slices.Repeat([]client.NewEvent{e}, rowsMax)...)
		check(t, err)
	}
	p := new(newLatest("order-", rowsMax, 4))
	p.Reading = true
	v := &visit{
		db: s.db, users: func() *access.Users { return s.node.Policy().Users },
		options: client.Options{Dial: s.dial, User: "admin", Password: "secret"},
	}
	for p.Reading { // a visit without a beginning is spent after each event
		check(t, p.load(t.Context(), v))
	}
	isOlder := func(r row) bool { return r.Stream.ID != "order-19" }
	if len(p.Rows) != rowsMax || slices.ContainsFunc(p.Rows, isOlder) || v.events > streams*rowsMax/4 {
		t.Errorf("%d events were read for the rows %v", v.events, p.Rows)
	}
}

func TestLatest_ErrorKeepsTheRestOfASource(t *testing.T) {
	p := &latestPage{rests: []sourceRest{{source: source{Length: 30}}}}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := p.readRests(ctx, &visit{db: newSite(t, "").db}); err == nil || len(p.rests) != 1 {
		t.Errorf("after the error %v, %d sources are left to read", err, len(p.rests))
	}
}

// TestInOrder_OddRows: streams may be named like keywords or share their id, and rows may be trimmed or come twice.
func TestInOrder_OddRows(t *testing.T) {
	s := newSite(t, "")
	var rows []row
	for _, id := range []string{"gone", "a=1", "window", "a=1", "gone too", "FROM"} {
		e := client.Event{Stream: id, PartitionKey: uuid.New()}
		s.append(client.NewEvent{Stream: id, Name: "E", PartitionKey: e.PartitionKey})
		rows = append(rows, rowOf(&e))
	}
	for _, i := range []int{0, 4} {
		_, err := s.db.KeepLast(t.Context(), client.StreamID(rows[i].Stream), 0)
		check(t, err)
	}
	v := &visit{db: s.db, options: client.Options{Dial: s.dial, User: "admin", Password: "secret"}}
	got, err := inOrder(t.Context(), v, slices.Concat(rows[1:4], rows[:5]))
	check(t, err)
	if !slices.Equal(got, rows[1:4]) {
		t.Errorf("got %v, want %v", got, rows[1:4])
	}
	if got, err = inOrder(t.Context(), v, []row{rows[5], rows[2], rows[1]}); err != nil || len(got) != 3 {
		t.Errorf("with two keywords: %v, %v", got, err)
	}
}

// lingeringConn stays open when it is closed.
type lingeringConn struct{ net.Conn }

func (lingeringConn) Close() error { return nil }

func TestInOrder_NamesItsConnection(t *testing.T) {
	s := newSite(t, "")
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := s.dial(ctx, network, address)
		check(t, err)
		t.Cleanup(func() { conn.Close() })
		return lingeringConn{conn}, nil
	}
	v := &visit{db: s.db, options: client.Options{Dial: dial, User: "admin", Password: "secret"}}
	check(t, new(ordering[row]).ask(t.Context(), v))
	for end := time.Now().Add(time.Minute); time.Now().Before(end); { // a session describes itself after its reply
		list, err := s.db.Do(t.Context(), "CLIENT", "LIST")
		check(t, err)
		if strings.Contains(list.Text(), "name="+clientName) {
			return
		}
	}
	t.Error("no connection has the name of the console")
}
