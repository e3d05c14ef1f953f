package console

import (
	"context"
	"fmt"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/internal/health"
	"sierradb/node/internal/activity"
)

func TestOverview_KeepsTheAddressesOfTheStreams(t *testing.T) {
	s := newSite(t, "")
	s.append(client.NewEvent{Stream: "order-1", Name: "Placed"})
	s.append(client.NewEvent{Stream: "order-2", Name: "Placed"})
	s.get("/", 200, "<h1>Overview", "Placed", "prefix=order-")
	s.get("/?prefix=order-2", 200, "<h1>Streams", "stream=order-2", "!stream=order-1")
	s.get("/?after=order-1&key="+uuid.Max.String(), 200, "<h1>Streams", "stream=order-2", "!stream=order-1")
}

// The simulator shows that ECLUSTER STATE and READERS wake no bucket.
func TestOverview_AsksNoBucketWhileNoLogChanges(t *testing.T) {
	s := newSite(t, "")
	id := s.append(client.NewEvent{Stream: "order-1", Name: "Secret"})
	s.append(client.NewEvent{Stream: "order-1", Name: "Paid"})
	s.do("EGROUP", "CREATE", "billing", "FROM", "0", "PREFIX", "cart-")
	var sample activity.Sample
	ctx := activity.With(t.Context(), activity.Request{
		Sample: func(context.Context) (activity.Sample, error) { return sample, nil },
	})
	v, p := s.visit(), parseOverview(nil).(*overviewPage)
	load := func() (requests int64) {
		before := v.requests.Load()
		check(t, v.turn(ctx, func(ctx context.Context) error { return p.load(ctx, v) }))
		return v.requests.Load() - before
	}
	for p.Latest.reads < 2 || p.Categories.reads < 2 || p.Consumers.groupsPart.reads < 2 { // as leaders appear
		load()
	}
	for range 3 {
		if requests := load(); requests != 2 && p.Verdict.Grade == "healthy" { // or it asks for advice
			t.Errorf("an idle overview has sent %d requests", requests)
		}
	}
	s.do("EERASE", id)
	sample.Revision++
	load()
	if rows := p.Latest.Rows; len(rows) != 2 || rows[0].Name != "Paid" || !rows[1].IsErased {
		t.Errorf("after an erasure, the latest events are %+v", rows)
	}
}

func TestCategories_SkipLargeOnesAndSayWhereTheyEnd(t *testing.T) {
	s := newSite(t, "app # read=order-1*")
	add := func(format string, n int) {
		words := []any{"EMAPPEND", uuid.UUID{1}}
		for i := range n {
			words = append(words, fmt.Sprintf(format, i), "E")
		}
		s.do(words...)
	}
	list := func(s site) (l categoryList, requests int64) {
		v := s.visit()
		check(t, v.turn(t.Context(), func(ctx context.Context) error {
			_, err := l.load(ctx, v)
			return err
		}))
		return l, v.requests.Load()
	}
	add("cart-%d", 2000)
	add("order-%d", countedMax)
	s.append(client.NewEvent{Stream: "{shop}sale-1", Name: "E"})
	add("prices%d", 2)
	want := []category{{"cart-", countedMax + 1}, {"order-", countedMax}, {"{shop}", 1}, {"", 2}}
	if l, requests := list(s); !slices.Equal(l.Rows, want) || l.Cut != "" || requests > 8 {
		t.Errorf("%d requests have found %+v", requests, l)
	}
	if l, _ := list(s.as("app")); !slices.Equal(l.Rows, []category{{"order-", 11}}) {
		t.Errorf("a tenant has the categories %+v", l.Rows)
	}
	add("d%04d-own", 2000)
	l, requests := list(s)
	if len(l.Rows) != categoriesMax || !strings.Contains(l.Cut, "after=d0018-own") || requests > 8 {
		t.Errorf("%d requests have found %+v", requests, l)
	}
	add("a%d", (listingsMax+1)*(countedMax+1))
	if l, _ := list(s); len(l.Rows) != 1 || l.Cut == "" {
		t.Errorf("among streams without a category, it has found %+v", l)
	}
}

func TestCategories_AreNotMadeOfUUIDs(t *testing.T) {
	s := newSite(t, "")
	f := func(more int, want []category, isCut bool) {
		t.Helper()
		words := []any{"EMAPPEND", uuid.UUID{1}}
		for range more {
			words = append(words, uuid.NewString(), "E")
		}
		s.do(words...)
		var l categoryList
		v := s.visit()
		check(t, v.turn(t.Context(), func(ctx context.Context) error {
			_, err := l.load(ctx, v)
			return err
		}))
		if !slices.Equal(l.Rows, want) || (l.Cut != "") != isCut {
			t.Errorf("the categories are %+v, want %+v", l, want)
		}
	}
	id := uuid.NewString()
	for _, name := range []string{"order-" + id, "user:" + id, "{" + id + "}cart", id + "-copy", strings.ToUpper(id)} {
		s.append(client.NewEvent{Stream: name, Name: "E"})
	}
	f(30, []category{{"order-", 1}, {"", 34}}, false)
	f(listingsMax*(countedMax+1), []category{{"order-", 1}, {"", countedMax + 1}}, true)
}

func TestOverview_NamesTheClusterAndItsArchive(t *testing.T) {
	f := func(p *overviewPage, want string) {
		t.Helper()
		html, err := frame{Name: "overview", Cluster: "<staging>", Page: p}.execute("layout")
		check(t, err)
		for _, part := range []string{want, "<title>Overview · &lt;staging&gt; · SierraDB", "&lt;staging&gt;</bdi>"} {
			if !strings.Contains(string(html), part) {
				t.Errorf("want %q in\n%s", part, html)
			}
		}
	}
	f(&overviewPage{Verdict: verdict{HasArchive: true, ArchiveState: "ok", ArchiveAge: 3 * time.Minute}},
		"<dd>3\u00a0min <small>old")
	f(&overviewPage{Verdict: verdict{HasArchive: true, ArchiveState: "broken"}}, "<dd>broken</dd>")
	newSite(t, "").get("/", 200, "<dt>Archive</dt><dd>none")
}

func TestEmptyStore_OffersAWholeCommand(t *testing.T) {
	s := newSite(t, "desk # read=*")
	for _, path := range []string{"/", "/streams"} {
		s.get(path, 200, "redis-cli -h HOST -p 9090 --user admin --askpass EAPPEND order-1 OrderPlaced")
		s.as("desk").get(path, 200, "!EAPPEND")
	}
}

func TestTerminal_QuotesItsWords(t *testing.T) {
	for name, want := range map[string]string{
		"billing":       "EGROUP|billing|",
		"{shop} mail":   "EGROUP|{shop} mail|",
		"a'; $(b) `c`!": `--quoted-input|EGROUP|"a\x27\x3b \x24\x28b\x29 \x60c\x60\x21"|`,
		"\r\n\x1b\\\"ü": `--quoted-input|EGROUP|"\x0d\x0a\x1b\x5c\x22\xc3\xbc"|`,
	} {
		line := terminal{"printf", "'%s|'"}.Command("EGROUP", name)
		if got, err := exec.Command("sh", "-c", line).Output(); err != nil || string(got) != want {
			t.Errorf("%s prints %s, %v, want %s", line, got, err, want)
		}
	}
}

func TestOverview_HeadlineCountsConsumersInTrouble(t *testing.T) {
	s := newSite(t, "")
	s.live("/")("The cluster is <span>healthy")
	for i, want := range []string{"1 consumer needs attention", "2 consumers need attention"} {
		s.do("EGROUP", "CREATE", i, "FROM", "0")
		s.do("EGROUP", "PAUSE", i)
		s.live("/")(want)
	}
	s.get("/", 200, "verdict troubled", "!The cluster is <span>healthy")

	degraded := verdict{Verdict: health.Verdict{Grade: health.Degraded}, Troubled: 1}
	html, err := frame{Name: "overview", Page: &overviewPage{Verdict: degraded}}.execute("content")
	check(t, err)
	if !strings.Contains(string(html), "The cluster is <span>degraded") {
		t.Errorf("a consumer hides the fault of the cluster:\n%s", html)
	}
}

func TestOverview_LinksAdminsToTheBusiestClients(t *testing.T) {
	for _, isAdmin := range []bool{false, true} {
		p := &overviewPage{HasCharts: true, IsAdmin: isAdmin, Consumers: consumerList{SeesReaders: true}}
		html, err := frame{Name: "overview", Page: p}.execute("content")
		check(t, err)
		if strings.Contains(string(html), `href="cluster#clients"`) != isAdmin {
			t.Errorf("with admin=%v, the overview is\n%s", isAdmin, html)
		}
	}
	newSite(t, "").get("cluster", 200, `id="clients"`)
}

// A slowPage is loaded once, which takes at least slowLoad.
type slowPage struct {
	consumersPage
	leave func()
}

const slowLoad = 20 * time.Millisecond

func (p *slowPage) load(ctx context.Context, v *visit) (err error) {
	for began := time.Now(); err == nil && time.Since(began) < slowLoad; {
		err = p.consumersPage.load(ctx, v)
	}
	return err
}

func (p *slowPage) rest() time.Duration {
	p.leave()
	return time.Hour
}

func TestLivePages_SayHowOldEachLoadIs(t *testing.T) {
	s := newSite(t, "")
	await := s.live("streams") // it may rest for longer than a paced page is fresh
	await("event: rest")
	await("event: age")

	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	e := endpoint{turns: make(chan struct{}, 1), lives: make(chan struct{}, 1)}
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", "/consumers", nil)
	e.follow(w, r, s.visit(), frame{Name: "consumers", Page: &slowPage{leave: leave}})
	var age int64
	_, err := fmt.Sscanf(w.Body.String(), "event: age\ndata: %d\n\nevent: content", &age)
	if err != nil || age < slowLoad.Milliseconds() {
		t.Errorf("got the age %d, %v in\n%s", age, err, w.Body)
	}
}
