package node

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// Each of these commands needs a format from 3 to 7, which the store gets when it is opened.
func TestUpgrade_AllFeaturesWorkAtOnce(t *testing.T) {
	c, _ := openUpgraded(t, 2, 10)
	if format := c.db.node.Store().Format(); format != segment.FormatMin {
		t.Fatalf("the store has format %d", format)
	}
	if ordered, _ := c.want("", "ECLUSTER STATE").Get("ordered"); ordered.Int != 1 {
		t.Errorf("ordered is %s", &ordered)
	}
	c.want("", "EAPPEND k Made TAG a")
	c.want("MATCHED", "ETAPPEND UNLESS TAG a {k} k Made")
	c.want("", "EGROUP CREATE g PREFIX k")
	c.want("", "EGRELEASE g DELAY 5 "+c.take("k@0 Made")[0])
	for line := range strings.Lines(`EGROUP CREATE tagged EVENTS A OR TAG a
		EGROUP CREATE late PREFIX a PREFIX b AFTER 5
		EGROUP PENDING g
		EGROUP CONSUMERS g
		EGROUP RETRY g ALL
		EGROUP DISCARD g ALL
		EGROUP UPDATE g EVENTS A
		EKEEP STREAM s-7 MAXLEN 1
		ETRIM s-0 MAXLEN 0 ERASE`) {
		c.want("", strings.TrimSpace(line))
	}
}

func TestUpgrade_BeginsCommitTimes(t *testing.T) {
	c, _ := openUpgraded(t, 2, 10)
	bucket, _ := c.db.node.Store().Bucket(0)
	c.want("", "EAPPEND s-1 E")
	c.want("", "EKEEP PREFIX s- MAXAGE 86400000 DRYRUN")
	if bucket.Stored() != 0 {
		t.Error("in format 7, an append or a dry run has begun the commit times")
	}
	c.want("", "ECLUSTER UPGRADE")
	if bucket.Stored() == 0 {
		t.Error("the upgrade has not begun the commit times")
	}
	if format := c.db.node.Store().Format(); format != segment.Format8 {
		t.Errorf("the store has format %d", format)
	}
}

// A device uploads its last hour into a new store, and an import brings old events into another.
func TestCommitTimes_OnlyAnImportGoesByTimestamps(t *testing.T) {
	anHourAgo, aMinuteAgo := time.Now().Add(-time.Hour).UnixMilli(), time.Now().Add(-time.Minute).UnixMilli()
	for name, want := range map[string]int{"device": 2, event.ImportName: 1} {
		db, err := Open(t.TempDir(), Options{Buckets: 1, Partitions: 1})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { db.Close() })
		c := connect(t, db)
		c.want("", "CLIENT SETNAME "+name)
		c.want("", fmt.Sprint("EAPPEND sensor-1 Measured TIMESTAMP ", anHourAgo))
		connect(t, db).want("", fmt.Sprint("EAPPEND sensor-2 Measured TIMESTAMP ", anHourAgo))
		if events, _ := c.want("", fmt.Sprint("EPREAD * FROM TIME ", aMinuteAgo)).Get("events"); len(events.Elems) != want {
			t.Errorf("after %s, the last minute has %d events, want %d", name, len(events.Elems), want)
		}
	}
}

func TestUpgrade_BeginsTheRefusalOfAGroupWithoutAStart(t *testing.T) {
	c, _ := openUpgraded(t, 2, 10)
	c.want("", "EGROUP CREATE deployed PREFIX k")
	c.want("", "ECLUSTER UPGRADE")
	c.want("", "EGROUP CREATE deployed PREFIX k")
	c.want("INVALIDARG", "EGROUP CREATE new PREFIX k")
}

func TestUpgrade_NeedsForceIfSnapshotsWillExpire(t *testing.T) {
	for policies, want := range map[string]string{
		"PREFIX a- MAXAGE 60000":                                    "INVALIDARG",
		"STREAM a-1 MAXAGE 60000":                                   "INVALIDARG",
		"STREAM {Shop}events-1 MAXAGE 60000":                        "",
		"PREFIX {Shop} MAXAGE 60000":                                "",
		"PREFIX {Shop}events- MAXAGE 60000":                         "INVALIDARG",
		"PREFIX a- MAXAGE 60000; PREFIX snapshot-{a- MAXAGE 120000": "INVALIDARG",
		"PREFIX a- MAXAGE 60000; PREFIX snapshot-{a- MAXAGE 60000":  "",
		"PREFIX a- MAXLEN 5; PREFIX b- MAXAGE 60000":                "",
	} {
		t.Run(policies, func(t *testing.T) {
			c, _ := openUpgraded(t, 2, 0)
			c.want("", "EAPPEND snapshot-{a-1} Snapshot")
			c.want("", "EAPPEND {Shop}snapshots-10 Saved METADATA 1")
			for policy := range strings.SplitSeq(policies, "; ") {
				c.want("", "EKEEP "+policy)
			}
			c.want(want, "ECLUSTER UPGRADE")
			if format := c.db.node.Store().Format(); (format == segment.Format8) != (want == "") {
				t.Errorf("the store has format %d", format)
			}
		})
	}
}

func TestUpgrade_LetsSnapshotsExpireUnderAStoredPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := openUpgraded(t, 2, 0)
		c.want("", "EKEEP PREFIX a- MAXAGE 20000")
		c.want("", "EAPPEND a-1 Opened")
		c.want("", "EAPPEND snapshot-{a-1} Snapshot PAYLOAD secret")
		<-time.After(30 * time.Second)
		c.wantNames("a-1", nil)
		c.wantNames("snapshot-{a-1}", []string{"Snapshot"})
		c.want("", "ECLUSTER UPGRADE FORCE")
		<-time.After(5 * time.Second)
		c.wantNames("snapshot-{a-1}", nil)
	})
}
