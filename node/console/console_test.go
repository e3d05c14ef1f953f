package console

import (
	"bytes"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
)

const streamLinks, eventLinks = `<td><a href="(stream[^"]*)"`, `<td><a href="(event[^"]*)"`

func wantEachOnce(t *testing.T, links []string, n int) {
	t.Helper()
	if different := len(slices.Compact(slices.Sorted(slices.Values(links)))); len(links) != n || different != n {
		t.Errorf("got %d links, %d different ones, want %d", len(links), different, n)
	}
}

func TestHostileDataStaysText(t *testing.T) {
	s := newSite(t, "")
	clean := []string{"!<script>", "!<img src=x", "!\r", "!\xff", "!\u202e"}
	for _, name := range []string{"<script>", `"><img src=x>`, "a\rid: 0\n\n", "\u202eb", "..", " ", "c/?&#%+;"} {
		s.append(client.NewEvent{Stream: name, Name: name, PartitionKey: uuid.New(), Payload: []byte(name + "\xff"),
			Metadata: []byte(`{"$causationId":"` + name + "\",\"\xff\":1}")})
		s.get(link("/stream", "stream", name), 200, "1 event with the partition key")
	}
	streams := found(s.get("/streams", 200, clean...), streamLinks)
	wantEachOnce(t, streams, 7)
	for _, path := range streams {
		event := found(s.get(path, 200, clean...), eventLinks)[0]
		for _, format := range (data{}).Formats() {
			s.get(link(event, "payload", format, "metadata", format), 200, clean...)
		}
		s.get(strings.Replace(event, "event", "related", 1), 200, clean...)
	}
	s.get("/latest", 200, clean...)
	s.get("/", 200, clean...)
	s.live("/latest")(`a<mark>\r</mark>id: 0`)
}

func TestMistakesAreNamed(t *testing.T) {
	s := newSite(t, "")
	for path, text := range map[string]string{
		"/stream": "stream: expected", "/stream?stream=a&from=-1": "from: expected",
		"/download?stream=a&version=0": "part: expected", "/event?id=7": "Event id: expected a UUID",
		"/event?stream=a": "version: expected", "/event?stream=a&version=0&payload=xml": "one of json, text, hex",
		"/?prefix=%zz": "percent-encoded", "/stream?stream=%ff": "UTF-8", "/?prefix=" + strings.Repeat("a", 256): "255",
	} {
		s.get(path, 400, text)
	}
	for _, path := range []string{"/nothing", "/event?stream=a&version=0", "/event?id=" + uuid.NewString()} {
		s.get(path, 404)
	}
}

func TestPagingShowsEverythingOnce(t *testing.T) {
	s := newSite(t, "app # read=same*,long,sa*")
	for range 101 {
		s.append(client.NewEvent{Stream: "long", Name: "E"})
		s.append(client.NewEvent{Stream: "same", Name: "E", PartitionKey: uuid.New()})
	}
	for _, s := range []site{s, s.as("app")} {
		wantEachOnce(t, found(s.walk("/?prefix=", "Next"), streamLinks), 102)
		wantEachOnce(t, found(s.walk("/stream?stream=long", "Older"), eventLinks), 101)
		wantEachOnce(t, found(s.walk("/stream?stream=long&from=0", "Newer"), eventLinks), 101)
	}
	s.get("/stream?stream=long&to=+1,000", 200, "version=100")
}

func TestRights(t *testing.T) {
	var many string
	for i := range 100 {
		many += fmt.Sprintf("one-of-many-rights-%d,", i)
	}
	s := newSite(t, "app # read="+many+"order-*,\"a, \\*\"\nwriter # write=*\ndefault read=public")
	id := s.append(client.NewEvent{Stream: "hidden", Name: "Secret"})
	for _, name := range []string{"order-1", "a, *", "a, *hidden", "public"} {
		s.append(client.NewEvent{Stream: name, Name: "E", Metadata: causedBy(id)})
	}
	app, nobody := s.as("app"), s.as("")
	wantEachOnce(t, found(app.get("/streams", 200), streamLinks), 2)
	app.get("/?prefix=o", 200, "stream=order-1", "!stream=a")
	app.get("/latest", 200, "stream=a", "!Secret")
	app.get("/event?stream=order-1&version=0", 200, "in none of the streams that you may read", "!Secret")
	app.get("/related?stream=order-1&version=0", 200, "!Secret")
	app.get("/search?prefix=order-", 200, "stream=order-1", "!Secret")
	app.get("/search?events=Secret", 200, "Nothing was found", "leaves out", "!hidden")
	app.get("/search?prefix=hid", 200, "that your rights cover completely", "!hidden")
	app.get("/cluster", 200, "admin=yes")
	s.get("/event?stream=order-1&version=0", 200, "Secret")
	for _, path := range []string{"/stream?stream=hidden", "/event?id=" + id, "/related?stream=hidden&version=0"} {
		app.get(path, 403, "!Secret")
		nobody.get(path, 401, "!Secret")
	}
	nobody.get("/", 200, "stream=public", `href="login"`)
	nobody.get("/login", 401)
	app.get("/login", 200, "order-1")
	s.as("writer").get("/streams", 403, "may read no stream")
	s.as("writer").get("/", 200, "The cluster is", "may read no stream", "!order-1")
	app.get("/", 200, "stream=order-1", "prefix=order-", "!Secret", "!=hidden", "!public")
	s.as("stranger").get("/", 401)
}

func TestLivePagesEndWithTheirRight(t *testing.T) {
	for _, later := range []string{"", "app # read=prices"} {
		s := newSite(t, "app # read=order-*")
		var pages []func(string)
		for _, path := range []string{"/", "/streams", "/latest", "/stream?stream=order-1"} {
			pages = append(pages, s.as("app").live(path))
		}
		s.append(client.NewEvent{Stream: "order-1", Name: "E"})
		for _, await := range pages {
			await("stream=order-1")
		}
		s.node.SetUsers(usersWith(t, later))
		for _, await := range pages {
			await("event: ended")
		}
	}
}

func TestLivePagesAreLimited(t *testing.T) {
	s := newSite(t, "")
	for range livesMax {
		s.live("/stream?stream=a")("event: content")
	}
	s.live("/")("already serves")
	s.get("/", 200)
}

func causedBy(id string) []byte { return fmt.Appendf(nil, `{"$causationId":%q}`, strings.ToUpper(id)) }

func TestSearchSaysWhatItLeftOutAndGoesOn(t *testing.T) {
	s := newSite(t, "app # read=order-*")
	id := s.append(client.NewEvent{Stream: "order-1", Name: "Cause", Time: time.Unix(1500, 0)})
	events := make([]client.NewEvent, 3000)
	for i := range events {
		events[i] = client.NewEvent{Stream: "order-2", Name: "E", Time: time.Unix(int64(i+1), 0)}
		if i >= 1500 && i < 1620 || i == 2999 {
			events[i].Metadata = causedBy(id)
		}
	}
	_, err := s.db.AppendAll(t.Context(), events...)
	check(t, err)
	const path, effects = "/related?stream=order-1&version=0", `>effect</span></td>` + eventLinks
	for _, s := range []site{s, s.as("app")} {
		near, all := s.walk(path, "Search further"), s.walk(path+"&scope=all", "Search further")
		wantEachOnce(t, found(near, effects), 120)
		wantEachOnce(t, found(all, effects), 121)
		if !strings.Contains(near, "Left out 2,000") || strings.Contains(near, "That is all") ||
			strings.Count(all, "That is all") != 1 {
			t.Errorf("%s is told %q", s.user, found(near+all, `(?s)(Searched.*?)</p>`))
		}
	}
}

func TestPagesKeepLittleOfLargeEvents(t *testing.T) {
	s := newSite(t, "")
	s.append(client.NewEvent{Stream: "large", Name: "E", Payload: bytes.Repeat([]byte("<\x01"), 8<<20)})
	if page := s.get("/event?stream=large&version=0", 200, "of 16,777,216"); len(page) > 512<<10 {
		t.Errorf("the page has %d bytes", len(page))
	}
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // pools are emptied in two steps
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	for range 8 {
		s.live("/stream?stream=large")("16 MiB")
	}
	// What was read for the pages may still be on its way to the collector.
	for end := time.Now().Add(20 * time.Second); heap()-before > 64<<20; {
		if time.Now().After(end) {
			t.Fatalf("8 live pages hold %d bytes", heap()-before)
		}
	}
}

func TestData(t *testing.T) {
	nested := func(n int) string { return strings.Repeat("[", n) + strings.Repeat("]", n) }
	for _, c := range []struct{ payload, format, part string }{
		{`{"n":12345678901234567890}`, "json", ">12345678901234567890<"},
		{`"Zo\u00eb \\u00eb \u202e \u003c"`, "json", `Zoë \\u00eb \u202e \u003c`},
		{`"\u5c71\u7530\u3000\u592a\u90ce \u0645\u200c\u062e"`, "json", `山田\u3000太郎 م\u200cخ`},
		{`"\ud83d\ude00\ud83d\u00eb"`, "json", `😀\ud83dë`},
		{"[" + strings.Repeat(`{"name":"Zo\u00eb"},`, 9000) + "1]", "json", "Zoë&#34;\n  },\n  1\n]"},
		{strings.Repeat("[", depthMax) + strings.Repeat("1,", 100_000) + "1" + strings.Repeat("]", depthMax), "text", "1,1"},
		{nested(depthMax), "json", "  []\n"},
		{nested(depthMax + 1), "text", "[[]]"},
		{`"\"` + nested(40) + `"`, "json", "[[]]"},
		{`"` + strings.Repeat("ä", jsonMax) + `"`, "text", "ää"},
		{"a\u202e\nb", "text", "a<mark>\\u202e</mark>\nb"},
		{"<\xff", "hex", "3c ff  "},
	} {
		var d data
		d.show([]byte(c.payload), "/event")
		if got := string(d.HTML); d.Format != c.format || !strings.Contains(got, c.part) || strings.Contains(got, `\x`) {
			t.Errorf("%.40q: got %s, %.200q; want %s with %q", c.payload, d.Format, got, c.format, c.part)
		}
	}
}

func TestWhoIsBehindComesFirst(t *testing.T) {
	p := clusterPage{showsAll: true}
	p.rank(client.Cluster{
		Nodes: []client.ClusterNode{{Index: 0, State: "up"}, {Index: 1, State: "up"}, {Index: 2, State: "lost"}},
		Buckets: []client.ClusterBucket{
			{Bucket: 0, State: "ok"},
			{Bucket: 1, State: "ok", Replicas: []client.ClusterReplica{{Node: 1, State: "ok", EntriesBehind: 7}}},
			{Bucket: 2, State: "unavailable", Leader: -1},
		},
	})
	for i := range 3 {
		if p.Nodes[i].Index != 2-i || p.Buckets[i].Bucket != 2-i {
			t.Errorf("place %d: node %d, bucket %d", i, p.Nodes[i].Index, p.Buckets[i].Bucket)
		}
	}
}

func TestClusterShowsZones(t *testing.T) {
	for other, atRisk := range map[string]bool{"a": false, "b": true} {
		p := new(clusterPage)
		p.rank(client.Cluster{
			Nodes:   []client.ClusterNode{{State: "up", Zone: "a"}, {Index: 1, State: "up", Zone: other}},
			Buckets: []client.ClusterBucket{{State: "ok", ZoneAtRisk: "a"}},
		})
		page, err := frame{Name: "cluster", Page: p}.execute("content")
		check(t, err)
		got := regexp.MustCompile("<[^>]*>").ReplaceAllString(string(page), "")
		for part, want := range map[string]bool{"zone " + other: true, "would stop 1 bucket": atRisk,
			"needs zone a": atRisk} {
			if strings.Contains(got, part) != want {
				t.Errorf("with the zones a and %s, %q should be shown: %v\n%s", other, part, want, got)
			}
		}
	}
}

func TestClusterShowsDemotion(t *testing.T) {
	p := new(clusterPage)
	p.rank(client.Cluster{Nodes: []client.ClusterNode{{State: "up"}, {Index: 1, State: "up", Demoted: true}}})
	page, err := frame{Name: "cluster", Page: p}.execute("content")
	check(t, err)
	if strings.Count(string(page), ">demoted<") != 1 {
		t.Errorf("one node should be shown as demoted:\n%s", page)
	}
}

// TestClusterShowsMoves: a replica that is being made lags by its nature, which is shown as progress and not as a
// fault.
func TestClusterShowsMoves(t *testing.T) {
	p := new(clusterPage)
	p.rank(client.Cluster{
		Factor: 1, Waiting: []string{"disks are <full>"},
		Nodes: []client.ClusterNode{
			{Index: 2, State: "up", Role: "draining", Copies: 2, Bytes: 5 << 30},
			{Index: 7, State: "up", Role: "active", Copies: 1},
		},
		Buckets: []client.ClusterBucket{{State: "ok", Leader: 2, Replicas: []client.ClusterReplica{{State: "ok"}}}, {
			Bucket: 1, State: "ok", Leader: 2,
			Replicas: []client.ClusterReplica{{Node: 2, State: "ok"}, {Node: 7, State: "filling", EntriesBehind: 900}},
			Move:     &client.ClusterMove{From: 2, To: 7, Reason: "drain", Bytes: 4 << 30, BytesDone: 1 << 30},
		}},
		Backup: &client.ClusterBackup{Age: time.Minute, Error: "<b>denied</b>", OtherDirectories: []string{"<old>"}},
	})
	page, err := frame{Name: "cluster", Page: p}.execute("content")
	check(t, err)
	got := strings.Join(strings.Fields(regexp.MustCompile("<[^>]*>").ReplaceAllString(string(page), "")), " ")
	for _, part := range []string{
		"The replication factor is 1; not all replicas are in place yet", "Waiting: disks are &lt;full&gt;",
		"bucket 1 from node 2 to node 7, since node 2 is being drained 1.0 GiB of 4.0 GiB", "s draining",
		"2 buckets, 5.0 GiB", "node 7, filling, 900 behind", "It does not work: &lt;b&gt;denied&lt;/b&gt;",
		"may still be writing: &lt;old&gt;",
	} {
		if !strings.Contains(got, part) {
			t.Errorf("there is no %q in %s", part, got)
		}
	}
	if strings.Contains(string(page), "bad") || strings.Contains(got, "transactions") || p.Buckets[0].Bucket != 1 {
		t.Errorf("the move is shown as a fault, or not first:\n%s", page)
	}
}
