package tools

import (
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"sierradb/internal/base/wording"
)

// doubtfulLines finds lines of an import that are valid, but probably not what their author meant.
type doubtfulLines struct {
	now                   time.Time
	seed                  maphash.Seed
	firstIDs              map[uint64]uuid.UUID // of recent transactions, by the hash of their key and name
	future, padded, split doubt
}

// A doubt counts the cases of one kind.
type doubt struct {
	count int
	line  int // at which the transaction of the first case begins
}

const (
	// futureBy is how far a timestamp may be ahead for no other reason than a time zone or a clock.
	futureBy = 24 * time.Hour
	// recentTransactions is after how many transactions their names are dropped from memory.
	recentTransactions = 100_000
)

func newDoubtfulLines(now time.Time) *doubtfulLines {
	return &doubtfulLines{now: now, seed: maphash.MakeSeed(), firstIDs: make(map[uint64]uuid.UUID)}
}

func (d *doubt) add(line int) {
	if d.count == 0 {
		d.line = line
	}
	d.count++
}

func isPadded(text string) bool { return strings.TrimSpace(text) != text }

func (d *doubtfulLines) take(g *lineGroup) {
	for i := range g.events {
		e := &g.events[i]
		if e.Time.Sub(d.now) > futureBy {
			d.future.add(g.line)
		}
		if isPadded(e.Stream) || isPadded(e.Name) || slices.ContainsFunc(e.Tags, isPadded) {
			d.padded.add(g.line)
		}
	}
	if g.name == "" {
		return
	}
	if len(d.firstIDs) == recentTransactions {
		clear(d.firstIDs)
	}
	first := &g.events[0]
	key := maphash.Comparable(d.seed, [2]any{first.PartitionKey, g.name})
	if id, seen := d.firstIDs[key]; !seen {
		d.firstIDs[key] = first.ID
	} else if id != first.ID { // else the file repeats the transaction
		d.split.add(g.line)
	}
}

func (d *doubtfulLines) warnings() (warnings []string) {
	add := func(of doubt, noun, text string) {
		if of.count > 0 {
			warnings = append(warnings, fmt.Sprintf("%s, from line %d on: %s", wording.Plural(of.count, noun), of.line, text))
		}
	}
	add(d.future, "event", "the time is more than a day in the future: check its year and its unit")
	add(d.padded, "event", "the stream, the name or a tag begins or ends with white space, which is stored with it")
	add(d.split, "transaction", "earlier lines have the same value of transaction, but only consecutive lines are "+
		"appended atomically: was the file sorted?")
	return warnings
}
