package sim

import (
	"slices"
	"strconv"
	"strings"

	"sierradb/core/actor"
	"sierradb/node/replica"
	"sierradb/sim/internal/checker"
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

// storeStreams stores them, and restarts the nodes.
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
	for _, m := range o.Members { // only an orderly stop writes so few events to index files
		stopped := m.Node
		m.Stop()
		o.RunUntil(o.Sched.Now()+world.ServeMax, func() bool { return m.Node != stopped })
		if !o.AwaitStart() {
			return
		}
	}
	o.awaitPreferredLeaders()
	// Even a file that was just written is cold here. If every few appends wrote an index file, each repeated lookup
	// would find a new one to wait for, which a real system still has in its page cache.
	o.Sched.TurnOff("bucket/early-seal")
	o.IsAllCold = true
	o.Knobs.LoadMax = 100 * actor.Millisecond
}

func readStoredStream(o *overload, connection int) []string {
	stream := o.storedStream(o.Rand.Range(1, storedStreams))
	if connection%4 == 0 {
		return []string{"EREAD", stream, "FROM", "0", "BLOCK", "1000"}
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

// checkNoSubscriberLeft checks that the repeated lookups of pages have left nothing behind for their open connections.
func checkNoSubscriberLeft(o *overload) *model.Violation {
	o.RunUntil(o.Sched.Now()+world.ServeMax, func() bool { return !slices.ContainsFunc(o.heavy, isWaiting) })
	o.Pass(actor.Second)
	for _, l := range o.heavy {
		if r := checker.ReplicaAt(l.Machine.Process, replica.ID(0)); r != nil && r.HasSubscriber(l.ID) {
			return o.violated("%s has got all replies, and still has a subscriber", l.ID)
		}
	}
	return nil
}

// checkAbandonedLookups lets a crowd of clients time out while their lookups wait for a very slow disk. The lookups
// must end without that disk, except for those that it works on.
func checkAbandonedLookups(o *overload) *model.Violation {
	const clients, loadsMax = 256, 64
	o.IsAllCold = true
	o.Knobs.LoadMax = 4 * actor.Second
	m := o.Members[o.Rand.Intn(len(o.Members))]
	var lines []*world.Line
	for range clients {
		l := m.Dial()
		l.Send(nil, "ESVER", o.storedStream(o.Rand.Range(1, storedStreams))).OfScenario = true
		lines = append(lines, l)
	}
	o.Pass(actor.Second / 2)
	for _, l := range lines {
		m.Process.Post(l.ID, actor.Event{Kind: actor.Closed})
	}
	o.Pass(actor.Second / 2)
	waiting := len(slices.DeleteFunc(lines, func(l *world.Line) bool { return !isWaiting(l) }))
	o.IsAllCold = false
	o.Pass(o.Knobs.LoadMax)
	o.Knobs.LoadMax = o.Plan.Knobs.LoadMax
	if waiting > loadsMax {
		return o.violated("%d lookups of clients that have left wait for the disk, expected at most %d", waiting, loadsMax)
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

// checkLongListing checks that a listing which takes several steps shows each stream once.
func checkLongListing(o *overload) *model.Violation {
	l := o.Members[0].Dial()
	l.Send(nil, "HELLO", "3")
	var ids []string
	for hasMore := true; hasMore && !o.Over(); {
		words := []string{"ESTREAMS", "PREFIX", "old-" + o.key, "COUNT", strconv.Itoa(storedStreams)}
		if len(ids) > 0 {
			words = append(words, "AFTER", ids[len(ids)-1])
		}
		listing := l.Send(nil, words...)
		o.RunUntil(o.Sched.Now()+world.ServeMax, func() bool { return !isWaiting(l) })
		streams := world.FieldList(&listing.Reply, "streams")
		for i := range streams {
			id, _ := streams[i].Get("stream_id")
			ids = append(ids, string(id.Str))
		}
		hasMore = len(streams) > 0 && len(ids) <= storedStreams && world.FieldBool(&listing.Reply, "has_more")
	}
	if listed := len(ids); listed != storedStreams || len(slices.Compact(ids)) != listed {
		return o.violated("ESTREAMS shows %d streams, expected %d different ones", listed, storedStreams)
	}
	return nil
}

// checkAbandoned lets a client time out while its reads wait behind an append, and close its side. Their pages must end
// early.
func checkAbandoned(o *overload) *model.Violation {
	for _, m := range o.Members {
		m.Faults.SyncsWait = 2 * slowSync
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
