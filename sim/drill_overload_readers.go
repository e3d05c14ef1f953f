package sim

import (
	"slices"
	"strconv"
	"strings"

	"sierradb/core/actor"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// The neighbours of the overload drill that read.

const (
	// storedStreams fill several blocks of an index file, with one event each.
	storedStreams = 400
	// storedPayload lets those events exceed what a page passes over for a client that has left.
	storedPayload = 600
)

func (o *overload) storedStream(n int) string { return "old-" + o.key + strconv.Itoa(n) }

// storeStreams stores them, and restarts the nodes, which write their index files when they stop.
func storeStreams(o *overload) {
	l := o.Members[0].Dial()
	words := []string{"EMAPPEND", o.key}
	for n := 1; n <= storedStreams; n++ {
		words = append(words, o.storedStream(n), "Filed", "PAYLOAD", strings.Repeat("x", storedPayload))
		if n%4 == 0 {
			l.Send(nil, slices.Clone(words)...)
			words = words[:2]
		}
	}
	o.RunUntil(o.Sched.Now()+world.ServeMax, func() bool { return !isWaiting(l) })
	l.Close()
	o.Knobs.ReplyMax = 1 << 20
	o.restartWithDefaults()
}

// coolDisks lets each read of the stored streams wait for the disk.
func coolDisks(o *overload) {
	storeStreams(o)
	o.IsAllCold = true
	o.Knobs.LoadMax = 100 * actor.Millisecond
}

func readStoredStream(o *overload, connection int) []string {
	stream := o.storedStream(o.Rand.Range(1, storedStreams))
	if connection%4 == 0 {
		return []string{"EREAD", stream, "FROM", "0"}
	}
	return []string{"ESVER", stream}
}

// checkColdRate checks that the reads have waited side by side: one after another, a few dozen would have ended.
func checkColdRate(o *overload) *model.Violation {
	o.IsAllCold = false
	if least := 200; len(o.answered) < least {
		return o.violated("%d of its commands are answered, expected at least %d", len(o.answered), least)
	}
	return nil
}

func awaitOtherTenant(_ *overload, connection int) []string {
	return []string{"EPREAD", "*", "FROM", "LATEST", "PREFIX", "light-" + strconv.Itoa(connection), "BLOCK", "0"}
}

// checkFewWoken checks that the appends of the light clients have not woken all readers. Each of those takes a fetch
// for each bucket, and then each node may wake 16 readers in a tick.
func checkFewWoken(o *overload) *model.Violation {
	most := 3 * (o.connections*o.Knobs.Buckets + len(o.Members)*16*int(overloadLasts/world.ReplicaTick))
	o.Peak("fetches of waiting filters, % of their bound", uint64(o.Fetches), uint64(most))
	if o.Fetches > most {
		return o.violated("its sessions send %d fetches, expected at most %d", o.Fetches, most)
	}
	return nil
}

// checkAbandoned lets a client time out while its reads wait behind an append, and close its side. Their pages must end
// early.
func checkAbandoned(o *overload) *model.Violation {
	for _, m := range o.Members {
		m.SyncsWait = 2 * slowSync
	}
	l := o.Members[0].Dial()
	l.Send(nil, "HELLO", "3")
	l.Send(nil, "EAPPEND", "light-"+o.key, "Paid")
	reads := []*world.Order{
		l.Send(nil, "EPREAD", "*", "FROM", "0", "PREFIX", "old-none"),
		l.Send(nil, "EPREAD", "*", "FROM", "0", "PREFIX", "old-", "COUNT", strconv.Itoa(storedStreams)),
	}
	o.Pass(3 * slowSync / 2)
	l.Machine.Process.Post(l.ID, actor.Event{Kind: actor.Closed})
	o.RunUntil(o.Sched.Now()+world.ServeMax, func() bool { return !isWaiting(l) })
	for _, read := range reads {
		if n := len(world.FieldList(&read.Reply, "events")); n > 100 || !world.FieldBool(&read.Reply, "has_more") {
			return o.violated("%s is answered %s with %d events, expected has_more and at most 100",
				read, world.Shorten(read.Reply.String()), n)
		}
	}
	return nil
}
