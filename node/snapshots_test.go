package node

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
)

// wantNames demands the names of the events that a stream has. more has further options of ESCAN.
func (c *talker) wantNames(stream string, want []string, more ...string) {
	c.t.Helper()
	events, _ := c.want("", "ESCAN "+stream+" - +", more...).Get("events")
	var got []string
	for _, e := range events.Elems {
		got = append(got, textOf(e, "event_name"))
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("%s has the events %q, want %q", stream, got, want)
	}
}

func TestErase_TakesTheSnapshots(t *testing.T) {
	c, key := openFiltered(t, 2), uuid.NewString()
	for stream, snapshots := range map[string]string{
		"a-1": "snapshot-{a-1}", "b-{1}": "snapshot-b-{1}", "{Shop}events-1": "{Shop}snapshots-1",
	} {
		id := uuid.NewString()
		c.want("", "EMAPPEND "+key+" "+stream+" E EVENT_ID "+id, stream, "E", stream, "E")
		store := "EAPPEND " + snapshots + " Snapshot METADATA 3 PARTITION_KEY " + key
		c.want("", store)
		c.want("", "ETRIM "+stream+" MINVERSION 0 ERASE PARTITION_KEY "+key)
		c.want("", "ETRIM "+stream+" MINVERSION 1 PARTITION_KEY "+key)
		c.wantNames(snapshots, []string{"Snapshot"}, "PARTITION_KEY", key)
		c.want("", "EERASE "+id) // it is trimmed
		c.wantNames(snapshots, nil, "PARTITION_KEY", key)

		c.want("", store)
		c.want("", store)
		if n, _ := c.want("", "ETRIM "+stream+" MINVERSION 2 ERASE PARTITION_KEY "+key).Get("snapshots"); n.Int != 2 {
			t.Errorf("the erasure of %s counts %d snapshots, want 2", stream, n.Int)
		}
		c.wantNames(snapshots, nil, "PARTITION_KEY", key)
	}
}

func TestErase_RefusesTheSnapshotOfAnEarlierLoad(t *testing.T) {
	c := openFiltered(t, 1)
	for stream, snapshots := range map[string][]string{
		"a": {"snapshot-{a}", "Reset"}, "{Shop}events-1": {"{Shop}snapshots-1", "Forgotten"},
	} {
		store := "EAPPEND " + snapshots[0] + " Snapshot METADATA 1 EXPECTED_VERSION "
		c.want("", "EAPPEND "+stream+" E")
		c.want("", "ETRIM "+stream+" MAXLEN 0 ERASE")
		if version := c.want("", "ESVER "+snapshots[0]); !version.IsNull() {
			t.Errorf("an erasure in %s has appended an event, although nobody stores snapshots", stream)
		}
		c.want("WRONGVER", store+"empty")
		c.want("WRONGVER", store+"empty")
		c.want("", store+"0")
		c.wantNames(snapshots[0], []string{snapshots[1], "Snapshot"})

		c.want("", "ETRIM "+stream+" MAXLEN 0 ERASE")
		c.want("WRONGVER", store+"1")
		c.wantNames(snapshots[0], snapshots[1:])

		c.want("", "ETRIM "+stream+" MAXLEN 0 ERASE")
		c.want("", store+"2 TIMESTAMP 1700000000000") // as an import appends it
		c.wantNames(snapshots[0], []string{"Snapshot"})
	}
}

func TestErase_SparesOtherStreamsWithTheIDsOfTheAdapter(t *testing.T) {
	c := openFiltered(t, 1)
	c.want("", "EAPPEND {acme}events-1 Planned")
	for _, expected := range []string{"empty", "0"} {
		c.want("", "ETRIM {acme}events-1 MAXLEN 0 ERASE")
		c.want("", "EAPPEND {acme}snapshots-1 Photographed EXPECTED_VERSION "+expected)
	}
	c.wantNames("{acme}snapshots-1", []string{"Photographed", "Photographed"})
}

func TestErase_SparesOtherStreamsWithTheIDsOfSnapshots(t *testing.T) {
	c := openFiltered(t, 1)
	c.want("", "EAPPEND camera-{7} Mounted")
	for _, expected := range []string{"empty", "0"} {
		c.want("", "ETRIM camera-{7} MAXLEN 0 ERASE")
		c.want("", "EAPPEND snapshot-camera-{7} Photographed EXPECTED_VERSION "+expected)
	}
	c.want("", "ETRIM camera-{7} MAXLEN 0 ERASE")
	c.want("", "EAPPEND snapshot-camera-{7} Forgotten EXPECTED_VERSION 1")
	c.wantNames("snapshot-camera-{7}", []string{"Photographed", "Photographed", "Forgotten"})
}

func TestErase_KnowsASnapshotByItsOwnRevision(t *testing.T) {
	for metadata, want := range map[string][]string{
		`{"revision":"1"}`:            nil,
		`{ "revision" : "1" }`:        nil,
		`{"firmware":{"revision":7}}`: {"Saved"},
		`the field "revision":`:       {"Saved"},
	} {
		c := openFiltered(t, 1)
		c.add("camera Mounted")
		c.want("", "EAPPEND snapshot-{camera} Saved PAYLOAD data METADATA", metadata)
		c.want("", "ETRIM camera MAXLEN 0 ERASE")
		c.wantNames("snapshot-{camera}", want)
	}
}

func TestErase_KeepsTheOnlyCopyOfAnotherStreamsState(t *testing.T) {
	for erased, other := range map[string]string{"a": "{a}", "{a}": "a"} {
		c := openFiltered(t, 1)
		storeSnapshots := func() {
			for _, stream := range []string{other, erased} {
				c.add(stream + " Changed")
				c.want("", "EAPPEND snapshot-{a} Snapshot PAYLOAD state METADATA", `{"stream":"`+stream+`","revision":"1"}`)
			}
		}
		storeSnapshots()
		c.want("", "ETRIM "+erased+" MAXLEN 0 ERASE") // the other stream still has all events
		c.wantNames("snapshot-{a}", nil)

		storeSnapshots()
		c.want("", "ETRIM "+other+" MAXLEN 1")
		c.want("INVALIDARG", "ETRIM "+erased+" MINVERSION 0 ERASE") // the first step of a forget
		refusal := c.want("INVALIDARG", "ETRIM "+erased+" MAXLEN 0 ERASE").Text()
		c.wantNames(erased, []string{"Changed"})
		c.wantNames("snapshot-{a}", []string{"Snapshot", "Snapshot"})

		_, remedy, _ := strings.Cut(refusal, "first send ")
		c.want("", strings.ReplaceAll(remedy, `"`, ""))
		c.want("", "ETRIM "+erased+" MAXLEN 0 ERASE")
		c.wantNames(erased, nil)
	}
}

func TestErase_TakesNoEventWithDataForANotice(t *testing.T) {
	c := openFiltered(t, 1)
	c.add("camera Mounted")
	names := []string{"Photographed", "Reset", "Forgotten"}
	for _, name := range names {
		c.add("snapshot-{camera} " + name + " PAYLOAD own")
	}
	c.want("", "ETRIM camera MAXLEN 0 ERASE")
	c.wantNames("snapshot-{camera}", names)
}

func TestErase_TakesTheTrimmedSnapshotsOfASparedStream(t *testing.T) {
	c := openFiltered(t, 1)
	c.add("account Opened")
	c.add("snapshot-{account} Snapshot PAYLOAD secret")
	c.add("snapshot-{account} Noted")
	c.want("", "ETRIM snapshot-{account} MAXLEN 1")
	since := c.endPosition()
	c.want("", "ETRIM account MAXLEN 0 ERASE")
	c.wantDeleted("account/0! snapshot-{account}/0!", since, "")
	c.wantNames("snapshot-{account}", []string{"Noted"})
}

func TestErase_RefusesTheSnapshotOfAnEarlierLoadInASparedStream(t *testing.T) {
	c := openFiltered(t, 1)
	c.add("account Opened PAYLOAD secret")
	c.add("snapshot-{account} Invalidated")
	c.want("", "ETRIM account MAXLEN 0 ERASE")
	c.want("WRONGVER", "EAPPEND snapshot-{account} Snapshot PAYLOAD secret EXPECTED_VERSION 0")
	c.wantNames("snapshot-{account}", []string{"Invalidated", "Reset"})
}

func TestErase_JudgesAStreamOfSnapshotsByMoreThanItsLastEvent(t *testing.T) {
	c := openFiltered(t, 1)
	c.add("account Opened")
	c.add("snapshot-{account} Snapshot PAYLOAD secret")
	for range 30 { // several pages
		c.add("snapshot-{account} Invalidated")
	}
	c.want("", "ETRIM account MAXLEN 0 ERASE")
	c.wantNames("snapshot-{account}", nil)

	c.add("camera Mounted")
	c.add("snapshot-{camera} Photographed PAYLOAD door")
	names := []string{"Photographed"}
	for range 30 {
		c.want("", "EERASE "+c.add("snapshot-{camera} Photographed PAYLOAD face"))
		names = append(names, "$erased")
	}
	c.want("", "ETRIM camera MAXLEN 0 ERASE")
	c.wantNames("snapshot-{camera}", names)
}

func TestKeep_SnapshotsExpireAfterTheirEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, err := Open(t.TempDir(), Options{Buckets: 1, Partitions: 4, JournalSize: -1})
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		c := connect(t, db)
		for _, scope := range []string{"PREFIX a-", "PREFIX {Shop}e", "STREAM b"} {
			c.want("", "EKEEP "+scope+" MAXAGE 20000 MAXLEN 1")
		}
		expiring := map[string]string{
			"a-1": "snapshot-{a-1}", "a-{2}": "snapshot-a-{2}", "{Shop}events-1": "{Shop}snapshots-1", "b": "snapshot-{b}",
		}
		others := map[string]string{"{a-1}x": "snapshot-{a-1}x", "bb": "snapshot-{bb}", "c": "snapshot-a-3"}
		c.want("", "EAPPEND {Shop}snapshots-door Photographed")
		c.want("", "EAPPEND snapshot-a-{door} Photographed")
		c.want("", "EAPPEND snapshot-{a-9} Snapshot PAYLOAD secret")
		c.want("", "EAPPEND snapshot-{a-9} Invalidated")
		for n := range 2 {
			for _, streams := range []map[string]string{expiring, others} {
				for stream, snapshots := range streams {
					c.want("", "EAPPEND "+stream+" E")
					metadata := `{"revision":"1"}`
					if snapshots == "{Shop}snapshots-1" {
						metadata = "1"
					}
					c.want("", "EAPPEND "+snapshots+" Saved"+strconv.Itoa(n)+" METADATA", metadata)
					c.want("", "ETRIM "+stream+" MAXLEN 0")
				}
			}
			<-time.After(8 * time.Second)
		}
		for _, want := range [][]string{{"Saved0", "Saved1"}, {"Saved1"}, nil} { // after 16, 24 and 32 seconds
			for _, snapshots := range expiring {
				c.wantNames(snapshots, want)
			}
			for _, snapshots := range others {
				c.wantNames(snapshots, []string{"Saved0", "Saved1"})
			}
			<-time.After(8 * time.Second)
		}
		c.wantNames("{Shop}snapshots-door", []string{"Photographed"})
		c.wantNames("snapshot-a-{door}", []string{"Photographed"})
		c.wantNames("snapshot-{a-9}", nil)
	})
}

func TestKeep_JudgesAStreamOfSnapshotsByAllThatHasExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, err := Open(t.TempDir(), Options{Buckets: 1, Partitions: 4, JournalSize: -1})
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		c := connect(t, db)
		const many = 2500 // more than one step reads
		addMany := func(stream string) {
			for range many / 100 {
				c.want("", "EMAPPEND "+stream[len("snapshot-"):]+strings.Repeat(" "+stream+" Own", 100))
			}
		}
		addMany("snapshot-{a-1}")
		c.add("snapshot-{a-1} Snapshot PAYLOAD secret")
		addMany("snapshot-{a-1}")
		addMany("snapshot-{a-2}")
		c.add("snapshot-{a-3} Own")
		names := []string{"Own"}
		for range 10 {
			c.want("", "EERASE "+c.add("snapshot-{a-3} Own PAYLOAD face"))
			names = append(names, "$erased")
		}
		for range 40 { // a step ends within a page of these
			c.want("", "EAPPEND snapshot-{a-4} Own PAYLOAD", strings.Repeat("x", 256<<10))
		}
		c.add("snapshot-{a-4} Snapshot PAYLOAD secret")
		c.want("", "EKEEP PREFIX a- MAXAGE 20000")
		<-time.After(40 * time.Second)
		c.wantNames("snapshot-{a-1}", nil)
		c.wantNames("snapshot-{a-3}", names)
		c.wantNames("snapshot-{a-4}", nil)
		c.wantNames("snapshot-{a-2}", []string{"Own"}, "COUNT", "1")

		c.add("snapshot-{a-2} Snapshot PAYLOAD secret")
		<-time.After(40 * time.Second)
		c.wantNames("snapshot-{a-2}", nil)
	})
}
