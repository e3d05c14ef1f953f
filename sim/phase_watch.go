package sim

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
	"sierradb/sim/rights"
)

// What an operator watches has to be true: the counts of commands, the lag of consumers, and that a node is ready.

// watchConsumers lets a subscriber and a reader with a pool of two connections stop somewhere, and compares.
func (w *World) watchConsumers() {
	m := w.anyMachine()
	m.counted = make(map[[2]string]int)
	answered, failed := make(map[[2]string]int), false
	ask := func(v *visitor, c *order) *order {
		answered[[2]string{c.words[0], v.ask(c).code()}]++
		failed = failed || c.code() != ""
		return c
	}
	admin, subscriber, first, second := m.visit(), m.visit(), m.visit(), m.visit()
	ask(admin, adminVisit("CLIENT", "LIST"))
	failed = false // that one is refused, mostly
	for _, v := range slices.Clone(m.visitors) {
		ask(v, logIn(rights.Root))
	}
	const appended = 6
	for range appended / 2 {
		ask(admin, w.appendVisit(0, 0))
	}
	window := w.rand.Range(1, 4)
	acked := w.rand.Range(1, window)
	sub := ask(subscriber, command("ESUB", rights.Streams[0], "FROM", "0", "WINDOW", strconv.Itoa(window)))
	if failed {
		return // the shortest time-outs pass even without a fault
	}
	w.runUntil(w.sched.Now()+serveMax, func() bool { return sub.pushes == window })
	ask(subscriber, command("EACK", sub.reply.Text(), strconv.Itoa(acked-1)))
	unread, trimmed, from := 0, 0, "0"
	for _, p := range w.model.partitions {
		unread, trimmed = unread+len(p.records), trimmed+countTrimmed(p.records)
	}
	for _, v := range []*visitor{first, second} {
		page := ask(v, command("EPREAD", "*", "FROM", from, "COUNT", "2")).reply
		if failed {
			return
		}
		events, _ := page.Get("events")
		position, _ := page.Get("position")
		unread, from = unread-len(events.Elems), position.Text()
	}
	ask(admin, command("CLIENT", "LIST")) // a session that is too slow for this list is right in the next
	w.pass(actor.Second)
	list := ask(admin, command("CLIENT", "LIST")).reply.Text()
	var lags []string
	for line := range strings.Lines(list) {
		_, lag, _ := strings.Cut(strings.TrimSpace(line), " lag=")
		lags = append(lags, lag)
	}
	w.checked("S27 lag")
	if lag, _ := strconv.Atoi(strings.Join(lags[min(3, len(lags)):], " ")); unread-trimmed <= lag && lag < unread {
		unread = lag // the reader has passed over trimmed events
	}
	if want := []string{"", strconv.Itoa(appended - acked), "", strconv.Itoa(unread)}; !slices.Equal(lags, want) {
		w.violate(violated("S27 lag", "CLIENT LIST has the lags %q, expected %q:\n%s", lags, want, list))
	}
	ask(admin, command("CLIENT", "KILL", "ID", fmt.Sprint(subscriber.id.N)))
	if w.runUntil(w.sched.Now()+serveMax, func() bool { return subscriber.closed }); !subscriber.closed ||
		len(m.visitors) != 3 {
		w.violate(violated("S27 lag", "CLIENT KILL of %s leaves %d of 4 connections", subscriber.id, len(m.visitors)))
	}
	if w.checked("S27 counts"); !maps.Equal(m.counted, answered) {
		w.violate(violated("S27 counts", "the metrics have %v, clients got %v", m.counted, answered))
	}
}

// awaitReady brings a node back that has missed events, or has lost its disk. As soon as it says that it has caught up,
// another one may stop: so it must vote, and have all that it missed.
func (w *World) awaitReady() {
	if len(w.machines) == 1 {
		return
	}
	m := w.anyMachine()
	m.kill("for a rolling update")
	w.pass(actor.Second)
	w.nextMember(m, 1).visitAsRoot().ask(w.appendVisit(0))
	var missed []*Record
	for _, p := range w.model.partitions {
		missed = append(missed, p.records[max(0, len(p.records)-1):]...)
	}
	w.pass(actor.Second + w.net.Longest()) // no report from before is on its way any more
	if w.rand.Chance(1, 2) {
		m.beginAnew()
	} else {
		m.boot()
	}
	if w.over() {
		return
	}
	v, began := m.visitAsRoot(), w.sched.Now()
	for !strings.Contains(v.ask(command("INFO", "replication")).reply.Text(), "caught_up:1") && !w.over() {
		if w.pass(actor.Millisecond + (w.sched.Now()-began)/16); w.sched.Now() > began+joinMax {
			w.violate(violated("S27 ready", "node %d has not caught up %s after its start", m.index, seconds(joinMax)))
		}
	}
	w.checked("S27 ready")
	for b := range w.knobs.Buckets {
		if r := replicaAt(m.process, replica.ID(event.BucketID(b))); m.holds(b) && (r == nil || !r.Votes()) {
			w.violate(violated("S27 ready", "node %d says that it has caught up, and has no vote in bucket %d", m.index, b))
		}
	}
	for _, r := range missed {
		if b := w.model.bucketOf(r.Partition); m.holds(b) && m.log(b).next <= r.Index {
			w.violate(violated("S27 ready", "node %d says that it has caught up, and lacks %s", m.index, r.Append))
		}
	}
}
