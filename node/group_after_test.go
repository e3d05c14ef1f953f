package node

import (
	"strconv"
	"strings"
	"testing"

	"sierradb/core/event"
	"sierradb/core/route"
)

func TestGroup_After(t *testing.T) {
	c := openFiltered(t, 2)
	c.do("EAPPEND", "a", "Made")
	c.want("", "EGROUP CREATE g FROM 0 EVENTS Made AFTER 3600000")
	c.want("", "EGROUP UPDATE g TRIES 9")
	c.want("", "EGROUP CREATE g FROM 0 EVENTS Made AFTER 3600000 TRIES 9")
	for line, code := range map[string]string{
		"EGROUP CREATE g FROM 0 EVENTS Made TRIES 9": "INVALIDARG", "EGROUP UPDATE g AFTER DUE": "INVALIDARG",
	} {
		if refusal := c.want(code, line); !strings.Contains(refusal.Text(), "change") {
			t.Errorf("%s is answered %s", line, &refusal)
		}
	}
	c.want("INVALIDARG", "EGROUP CREATE late FROM 0 AFTER 400000000000")
	c.take("")
	c.wantState("after_ms", 3600000)
	c.want("", "EGROUP DROP g")
	c.want("", "EGROUP CREATE g FROM 0 AFTER 1")
	receipt := c.take("a@0 Made")[0]
	c.want("", "EGRELEASE g DELAY 3600000 "+receipt)
	c.wantState("lag", 0)
	c.wantPending("a/delayed//0//")
}

func TestGroup_AfterAnnouncesNoErasedEvent(t *testing.T) {
	c := openFiltered(t, 1)
	c.want("", "EGROUP CREATE g FROM 0 EVENTS Made AFTER 3600000")
	id := textOf(c.do("EAPPEND", "a", "Made"), "event_id")
	isAnnounced := func() bool {
		_, found := c.do("EGROUP", "STATE", "g").Get("due_ms")
		return found
	}
	for !isAnnounced() { // a coordinator waits only a moment for a slow disk
	}
	c.do("EERASE", id)
	for range 2 { // the first STATE makes the group read the event again
		if isAnnounced() {
			t.Error("the erased event is still announced")
		}
	}
}

func TestGet_InOnePartition(t *testing.T) {
	c := openFiltered(t, 2)
	const id = "8c0f3c1e-5d0b-4a53-9f0e-2f1d6a7b9c44"
	keys := make(map[event.PartitionID]string)
	for i := range 100 {
		key := route.KeyOf(strconv.Itoa(i))
		keys[route.PartitionOf(key, 8)] = key.String()
	}
	c.do("EAPPEND", "a", "Made", "EVENT_ID", id, "PARTITION_KEY", keys[0])
	c.do("EAPPEND", "b", "Made", "EVENT_ID", id, "PARTITION_KEY", keys[1])
	c.do("EAPPEND", "c", "Made", "EVENT_ID", id, "PARTITION_KEY", keys[2])
	c.do("ETRIM", "c", "MAXLEN", "0", "PARTITION_KEY", keys[2])
	for key, want := range map[string]string{keys[0]: "a", keys[1]: "b", keys[2]: "", keys[3]: ""} {
		if got := textOf(c.do("EGET", id, "PARTITION_KEY", key), "stream_id"); got != want {
			t.Errorf("in the partition of %s: the stream %q, expected %q", key, got, want)
		}
	}
}
