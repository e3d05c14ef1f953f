package node

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"sierradb/commands/resp3"
	"sierradb/core/event"
)

// commitTimesOf returns the commit times of the events in a page, with 0 for an event without the field.
func commitTimesOf(page resp3.Value) (times []int64) {
	events, _ := page.Get("events")
	for _, ev := range events.Elems {
		committed, _ := ev.Get("commit_time")
		times = append(times, committed.Int)
	}
	return times
}

func TestCommitTime_IsTheSameInAllReads(t *testing.T) {
	c := openFiltered(t, 2)
	c.want("", "EGROUP CREATE g FROM 0")
	id := textOf(c.want("", "EAPPEND a Made TIMESTAMP 5"), "event_id")
	heads, _ := c.want("", "EREAD a FROM 0 PACKED").Get("heads")
	want := int64(binary.LittleEndian.Uint64(heads.Str[36:]))
	if _, has := c.do("EGET", id).Get("commit_time"); has || want <= 5 {
		t.Fatalf("the packed head has the commit time %d; the map has one without being asked: %t", want, has)
	}
	c.want("", "CLIENT COMMIT-TIMES ON")
	for _, read := range []string{
		"ESCAN a - +", "EPSCAN {a} + -", "EREAD a FROM 0", "EPREAD * FROM 0", "EGREAD g w BLOCK 0", "EGROUP PENDING g",
	} {
		if got := commitTimesOf(c.want("", read)); len(got) != 1 || got[0] != want {
			t.Errorf("%s shows the commit times %d, want %d", read, got, want)
		}
	}
	c.want("", "EERASE "+id)
	if got, _ := c.do("EGET", id).Get("commit_time"); got.Int != want {
		t.Errorf("the erased event has the commit time %d, want %d", got.Int, want)
	}
	c.want("", "CLIENT COMMIT-TIMES OFF")
	if _, has := c.do("EGET", id).Get("commit_time"); has {
		t.Error("the map still has a commit time")
	}
}

func TestCommitTime_DecidesWhereAReadFromATimeBegins(t *testing.T) {
	c := openFiltered(t, 1)
	c.want("", "CLIENT COMMIT-TIMES ON")
	c.want("", "CLIENT SETNAME "+event.ImportName)
	const imported = 40
	for range imported {
		c.want("", fmt.Sprint("EAPPEND a Imported TIMESTAMP ", int64(event.TimestampMax)))
	}
	c.want("", "CLIENT SETNAME writer")
	for range 10 {
		c.want("", "EMAPPEND {a} a Made a Changed")
	}
	times := commitTimesOf(c.want("", "EREAD a FROM 0 COUNT 100"))
	if times[imported-1] != 0 || times[imported] == 0 {
		t.Fatalf("the commit times are %d, and must begin with version %d", times, imported)
	}
	for _, at := range times[imported:] {
		later := 0
		for _, committed := range times {
			if committed > at {
				later++
			}
		}
		if got := commitTimesOf(c.want("", fmt.Sprint("EREAD a COUNT 100 FROM TIME ", at+1))); len(got) != later {
			t.Errorf("a read from behind %d has %d events, want %d of %d", at, len(got), later, times)
		}
	}
}

// TestCommitTime_ImportGoesByTheNameAtItsCommand: the second append is held back behind the read, and is sent only
// after the connection has got another name.
func TestCommitTime_ImportGoesByTheNameAtItsCommand(t *testing.T) {
	c := openFiltered(t, 1)
	c.want("", "CLIENT COMMIT-TIMES ON")
	c.want("", "CLIENT SETNAME "+event.ImportName)
	pipeline := []string{"EAPPEND a Imported", "ESCAN a - +", "EAPPEND a Imported", "CLIENT SETNAME writer"}
	var input []byte
	for _, line := range pipeline {
		input = resp3.AppendCommand(input, strings.Fields(line)...)
	}
	c.db.Input(c.id, input)
	for range pipeline {
		c.next()
	}
	if times := commitTimesOf(c.want("", "EREAD a FROM 0")); !slices.Equal(times, []int64{0, 0}) {
		t.Errorf("the imported events have the commit times %d", times)
	}
}
