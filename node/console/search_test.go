package console

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/core/event"
)

func TestSearch(t *testing.T) {
	s := newSite(t, "")
	// Imported events are found by their timestamps.
	importer, err := client.New(client.Options{
		Addr: "local:0", Dial: s.dial, User: "admin", Password: "secret", Name: event.ImportName,
	})
	check(t, err)
	defer importer.Close()
	s.db = importer
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	var want []string
	for i := range 2*rowsMax + 30 {
		at := noon.Add(time.Duration(i) * time.Minute)
		s.append(client.NewEvent{Stream: "order-1", Name: []string{"Paid", "Shop.Sent, Shop"}[i%2], Time: at})
		s.append(client.NewEvent{Stream: "order-2", Name: "Placed", Time: at})
		s.append(client.NewEvent{Stream: "cart-1", Name: "Paid", Time: at})
		if i >= 10 && i%2 == 0 {
			want = append(want, strconv.Itoa(i))
		}
	}
	all := s.walk("/search?prefix=order-*&events=Lost,+Paid&since=2026-03-01+12:10", "Search further")
	if got := found(all, `href="event\?stream=[^"]*version=(\d+)"`); !slices.Equal(got, want) {
		t.Errorf("versions %v were found, expected %v", got, want)
	}
	s.get("/search", 200, "Type a stream prefix", "!order-1")
	s.get("/search?events=Shop.Sent,+Shop", 200, "order-1", "!Paid")
	s.get("/search?since=2026-03-02", 200, "Nothing was found up to the last event")
	s.get("/search?since=noon", 400, "Committed since: expected a time")
	s.get("/search?prefix=a&from=A", 400, "FROM must be")
}

// TestSearch_Spent: a page that has found nothing in its time says where the next one goes on.
func TestSearch_Spent(t *testing.T) {
	s := newSite(t, "")
	s.append(client.NewEvent{Stream: "cart-1", Name: "Filled"})
	defer func(was time.Duration) { turnTime = was }(turnTime)
	turnTime = 0
	page := s.get("/search?events=Paid", 200, "Nothing was found so far")
	s.get(found(page, `href="([^"]*)"[^>]*>Search further<`)[0], 200, "Nothing more was found up to the last event")
}

// TestSearch_Tags follows the link of each tag, as a user with all rights and as one with a few.
func TestSearch_Tags(t *testing.T) {
	s := newSite(t, "app # read=order-*,cart-*")
	tags := []string{"show:1", " show:1", "a&tag=b#c", "<script>\n", "*"}
	for i, tag := range tags {
		for _, category := range []string{"order-", "cart-", "hidden-"} {
			s.append(client.NewEvent{Stream: category + strconv.Itoa(i), Name: "Reserved", Tags: []string{tag}})
		}
	}
	for i := range tags {
		n := strconv.Itoa(i)
		links := found(s.get("/event?stream=order-"+n+"&version=0", 200, "!<script>\n"), `href="(search\?[^"]*)"`)
		for user, want := range map[string][]string{
			"admin": {"order-" + n, "cart-" + n, "hidden-" + n}, "app": {"order-" + n, "cart-" + n},
		} {
			page := s.as(user).get(links[0], 200, "!<script>\n")
			if got := found(page, `href="event\?stream=([^&]*)`); !slices.Equal(got, want) {
				t.Errorf("%s finds %v by the tag %q, expected %v", user, got, tags[i], want)
			}
		}
	}
	for range rowsMax {
		s.append(client.NewEvent{Stream: "order-0", Name: "Paid", Tags: tags[:1]})
		s.append(client.NewEvent{Stream: "order-0", Name: "Untagged"})
	}
	if all := s.walk("/search?tag=show:1", "Search further"); strings.Contains(all, "Untagged") {
		t.Error("a later page has lost the tag")
	}
	s.get("/search?tag=show:1&events=Reserved&prefix=order-", 200, "order-0", "!Paid", "!cart-0")
	s.get("/search?tag=a&tag=b", 400, "only one tag")
	s.get("/search?tag=%00", 400, "NUL")
}

func TestSearch_IDWithFewRights(t *testing.T) {
	s := newSite(t, "app # read=order-*")
	cause := s.append(client.NewEvent{Stream: "order-1", Name: "Placed"})
	own := s.append(client.NewEvent{Stream: "order-2", Name: "Paid", Metadata: causedBy(cause)})
	app := s.as("app")
	app.get("/search", 200, `action="event"`)
	app.get("/?prefix="+own, 200, "Open the event or request with this id")
	app.get("/event?id=+"+own, 200, "Paid", "Placed")
}

func TestSearch_OnlySingleStreams(t *testing.T) {
	s := newSite(t, "exact # read=account-7\nmixed # read=account-7,order-*")
	id := s.append(client.NewEvent{Stream: "account-7", Name: "Booked", Tags: []string{"eu"}})
	exact := s.as("exact")
	for _, path := range []string{"/search", "/search?tag=eu", "/search?prefix=order-"} {
		exact.get(path, 200, "needs the right to read a prefix", "!Type a stream prefix", `action="event"`)
	}
	s.as("mixed").get("/search?prefix=account-", 200, "leaves out", "that your rights cover completely")
	s.do("ETRIM", "account-7", "MAXLEN", 0)
	exact.get("/event?id="+id, 403, "or it is trimmed")
}

func TestSearch_Correlation(t *testing.T) {
	s := newSite(t, "")
	for stream, id := range map[string]string{"order-1": "request 7", "order-2": "request 8"} {
		s.append(client.NewEvent{
			Stream: stream, Name: "Placed", Metadata: []byte(`{"$correlationId":"` + id + `"}`),
			Tags: []string{correlationTag + id},
		})
	}
	link := found(s.get("/event?stream=order-1&version=0", 200), `href="(search\?correlation[^"]*)"`)[0]
	s.get(link, 200, "order-1", "!order-2", `name="correlation" value="request 7"`)
	for _, stream := range []string{"cart-1", "payment-1"} { // without the tag
		s.append(client.NewEvent{Stream: stream, Name: "Placed", Metadata: []byte(`{"$correlationId":"request 9"}`)})
	}
	link = found(s.get("/event?stream=cart-1&version=0", 200), `href="([^"]*)"><bdi[^>]*>request 9`)[0]
	s.get(link, 200, "payment-1", "!order-1")
	s.get("/search?correlation=other", 200, "Only clients with the option")
	s.get("/search?correlation=a&tag=b", 400, "either a tag or a correlation id")
}

func TestSearch_OffersNoPageWithoutEvents(t *testing.T) {
	s := newSite(t, "")
	for range rowsMax {
		s.append(client.NewEvent{Stream: "order-1", Name: "Paid"})
	}
	s.append(client.NewEvent{Stream: "order-1", Name: "Sent"})
	s.get("/search?events=Paid", 200, "version=49", "!Search further")
	s.append(client.NewEvent{Stream: "order-1", Name: "Paid"})
	wantEachOnce(t, found(s.walk("/search?events=Paid", "Search further"), eventLinks), rowsMax+1)
}

func TestSearch_ShowsTheTimeThatItGoesBy(t *testing.T) {
	s := newSite(t, "")
	s.append(client.NewEvent{Stream: "order-1", Name: "Paid", Time: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)})
	s.get("/search?since=2021-01-01", 200, "order-1", "Commit time (UTC)", "!2020-01-01")
	s.get("/search?events=Paid", 200, "2020-01-01", "!Commit time")
}

func TestPrefixFields_TakeAStarAndNoticeAnID(t *testing.T) {
	s := newSite(t, "app # read=order-*")
	id := s.append(client.NewEvent{Stream: "order-1", Name: "Paid"})
	s.append(client.NewEvent{Stream: "order-2", Name: "Paid"})
	defer func(was int) { watchedMax = was }(watchedMax)
	for _, watchedMax = range []int{watchedMax, 1} { // with more streams, Latest searches the partitions
		for _, page := range []string{"/streams", "/latest", "/search"} {
			s.get(page+"?prefix=order-*", 200, "stream=order-1", "stream=order-2", `value="order-*"`)
			s.as("app").get(page+"?prefix=*", 200, "stream=order-1")
			s.get(page+"?prefix="+id, 200, "event?id="+id)
		}
	}
}

func TestMistakes_KeepTheFormAndNameTheField(t *testing.T) {
	s := newSite(t, "")
	s.append(client.NewEvent{Stream: "a", Name: "Paid"})
	long := strings.Repeat("a", nameMax+1)
	for _, c := range []struct{ path, label, name, value string }{
		{"/stream?of=stream%3Da&to=%22x", "Version", "to", "&#34;x"},
		{"/search?events=Paid&since=yesterday", "Committed since", "since", "yesterday"},
		{"/search?tag=a&correlation=b", "Correlation id", "correlation", "b"},
		{"/event?id=7", "Event id", "id", "7"},
		{"/streams?prefix=" + long, "Stream id prefix", "prefix", long},
		{"/latest?prefix=" + long, "Stream id prefix", "prefix", long},
	} {
		s.get(c.path, 400, c.label+": expected", `name="`+c.name+`" value="`+c.value+`" aria-invalid`, "!Bad Request",
			`!id="state"`)
	}
	s.get("/search?events=Paid&since=yesterday", 400, `name="events" value="Paid"`)
	s.get("/search?tag=%00&events=Paid", 400, `name="events" value="Paid"`, "NUL")
	s.get("/stream?stream=a&to=%230", 200, "version=0")
}
