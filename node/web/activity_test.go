package web

import (
	"testing"
	"time"

	"sierradb/client"
	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/internal/activity"
)

func TestSample(t *testing.T) {
	s := newSite(t, "admin # read=* write=* admin=yes\nshop # read={shop}*\n")
	db, err := client.New(client.Options{Addr: "local:0", Dial: s.ln.Dial, User: "admin", Password: "pw"})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	m, users := NewMetrics("1"), s.db.Policy().Users
	sample := func(viewer *access.User) activity.Sample {
		got, err := m.sample(t.Context(), s.db, viewer)
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	admin, shop := users.Login("admin", "pw").User, users.Login("shop", "pw").User
	for _, command := range [][]any{{"EAPPEND", "a", "E"}, {"EAPPEND", "a", "E"}, {"ETRIM", "a", "MAXLEN", 1},
		{"EGROUP", "CREATE", "g"}} {
		before := sample(admin).Revision
		if _, err := db.Do(t.Context(), command...); err != nil {
			t.Fatal(err)
		}
		if sample(admin).Revision == before {
			t.Errorf("%v has not changed the revision", command)
		}
	}
	if _, err := db.Do(t.Context(), "ESCAN", "a", "-", "+"); err != nil {
		t.Fatal(err)
	}
	m.Served(&event.Served{Command: "EAPPEND", Took: 2 * actor.Millisecond})
	m.Served(&event.Served{Command: "EMAPPEND", Code: "WRONGVER", Took: 60 * actor.Second})
	m.Served(&event.Served{Command: "ESCAN", Took: actor.Millisecond})
	all := sample(admin)
	for end := time.Now().Add(time.Minute); all.Read == 0 && time.Now().Before(end); { // it is booked after the reply
		all = sample(admin)
	}
	counts := all.AppendCounts
	if all.Events != 2 || all.Read != 1 || all.IsReadOfUser || all.Errors["WRONGVER"] != 1 ||
		counts[3] != 0 || counts[4] != 1 || counts[len(counts)-2] != 1 || counts[len(counts)-1] != 2 {
		t.Errorf("an admin has the sample %+v", all)
	}
	if own := sample(shop); own.Read != 0 || !own.IsReadOfUser {
		t.Errorf("a tenant has the sample %+v", own)
	}
}
