package coordinator

import (
	"fmt"
	"math"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/group"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// The asks that read the records of parked events: they list these, or look for the events of some receipts. Such an
// ask stays in table.searches until it has its answer.

const (
	recordsMax = 1024 // that are read at a time
	reasonsMax = 64   // in one answer
)

// readParked reads at most n records of parked events, and one at least.
func (t *table) readParked(env *actor.Env, from uint64, n int, then func(*actor.Env, []group.Parked, error)) {
	s := t.ownStream(group.ParkedStream(t.def))
	s.From, s.Limit = from, n
	var list []group.Parked
	t.scan(env, t.o.Bucket, s, func(ev group.Event) bool {
		parked, err := group.DecodeParked(ev.Payload)
		if err == nil {
			list = append(list, parked)
		}
		return err == nil
	}, func(env *actor.Env, l *replica.Lookup) {
		if l.Err == nil && len(list) == 0 {
			l.Err = group.ErrMalformed
		}
		then(env, list, l.Err)
	})
}

// remember reads the last records for a group that is being loaded. Without them, it only misses late acknowledgements.
func (t *table) remember(env *actor.Env, g *group.Group, then func(*actor.Env)) {
	numbers := g.MissingRecords()
	n := int(numbers.To - numbers.From)
	if n == 0 {
		then(env)
		return
	}
	t.readParked(env, numbers.From, n, func(env *actor.Env, list []group.Parked, _ error) {
		if len(list) == n {
			g.Remember(list)
		}
		if !t.closed {
			then(env)
		}
	})
}

// revive reads parked events that are to be replayed.
func (t *table) revive(env *actor.Env) {
	from, n := t.g.Replaying()
	if t.reviving || n == 0 || t.room() == 0 {
		return
	}
	n = min(n, t.room())
	t.reviving = true
	done := func(env *actor.Env, err error) {
		t.reviving = false
		t.pause(env, err)
	}
	t.readParked(env, from, n, func(env *actor.Env, list []group.Parked, err error) {
		if err != nil || t.closed {
			done(env, err)
			return
		}
		refs := make([]event.Ref, len(list))
		for i := range list {
			refs[i] = list[i].Ref
		}
		t.recall(env, refs, func(_ *actor.Env, ev group.Event) { t.g.Revive(ev) }, done)
	})
}

// goesOn says whether a search still wants its next step. An error ends it. A late acknowledgement does not report
// that, since the other receipts of its request have counted.
func (t *table) goesOn(env *actor.Env, e *Request, err error) bool {
	if t.closed || !slices.Contains(t.searches, e) {
		return false
	}
	if err != nil && e.Op == wire.OpAck {
		t.endSearch(env, e, nil)
	} else if err != nil {
		t.endSearch(env, e, err)
	}
	return err == nil
}

func (t *table) endSearch(env *actor.Env, e *Request, err error) {
	t.searches = slices.DeleteFunc(t.searches, func(o *Request) bool { return o == e })
	t.answer(env, e, err)
}

// visitParked shows a search the first events with some numbers that are still parked, recorded or not. then gets the
// number at which it has stopped, which is higher than the first.
func (t *table) visitParked(
	env *actor.Env, e *Request, numbers group.Span, visit func(uint64, *group.Parked), then func(*actor.Env, uint64),
) {
	show := func(env *actor.Env, list []group.Parked, err error) {
		if !t.goesOn(env, e, err) {
			return
		}
		list = append(list, t.g.ParkedFrom(numbers.From+uint64(len(list)))...)
		list = list[:min(uint64(len(list)), numbers.To-numbers.From)]
		for i := range list {
			if n := numbers.From + uint64(i); t.g.IsParked(n) {
				visit(n, &list[i])
			}
		}
		then(env, numbers.From+uint64(len(list)))
	}
	if _, _, recorded := t.g.Parked(); numbers.From < min(numbers.To, recorded) {
		t.readParked(env, numbers.From, int(min(min(numbers.To, recorded)-numbers.From, recordsMax)), show)
	} else {
		show(env, nil, nil)
	}
}

// listParked answers an OpParked, perhaps with fewer events than it asks for.
func (t *table) listParked(env *actor.Env, e *Request) {
	t.searches, e.Answer = append(t.searches, e), wire.GroupAnswer{}
	count, _, _ := t.g.Parked()
	before := t.g.ParkedBefore(e.Call)
	first := before + min(e.Skip, count-before)
	var dealt []event.Dealt
	var stored []event.Ref // reasons
	var with []int         // the index in dealt of each
	reasons := 0
	t.visitParked(env, e, group.Span{From: t.g.NthParked(first), To: t.g.NthParked(first + uint64(e.Count))},
		func(n uint64, p *group.Parked) {
			if reasons == reasonsMax {
				return
			}
			d := event.Dealt{Receipt: event.Receipt{Ref: p.Ref}, Tries: p.Tries, Number: n + 1, Cause: p.Cause}
			d.Reason = t.g.ReasonOf(n)
			if p.Reason > 0 {
				own := event.Ref{Partition: event.PartitionID(t.o.Partitions), Sequence: event.Sequence(p.Reason - 1)}
				stored, with = append(stored, own), append(with, len(dealt))
			}
			dealt = append(dealt, d)
			if p.Reason > 0 || d.Reason != "" {
				reasons++
			}
		}, func(env *actor.Env, _ uint64) {
			t.recall(env, stored, func(_ *actor.Env, ev group.Event) {
				dealt[with[0]].Reason, with = string(ev.Payload), with[1:]
			}, func(env *actor.Env, _ error) { // a corrupt reason must not hide the list
				if t.goesOn(env, e, nil) {
					e.Answer.Count, e.Answer.Dealt, e.Answer.Upgraded = count-before, dealt, t.upgraded
					t.endSearch(env, e, nil)
				}
			})
		})
}

// acknowledge takes the receipts of an OpAck, and says whether it is done. Else some are of parked events.
func (t *table) acknowledge(env *actor.Env, e *Request) bool {
	var late []event.Receipt
	numbers := group.Span{From: math.MaxUint64}
	for _, r := range e.Receipts {
		if done := t.g.Ack(r, env.Now); done > 0 {
			e.Answer.Count += uint64(done)
		} else if n, found := t.g.FindRecent(r.Ref); found {
			late, numbers = append(late, r), group.Span{From: min(numbers.From, n), To: max(numbers.To, n+1)}
		}
	}
	if len(late) == 0 {
		return true
	}
	t.searches, e.sentAt = append(t.searches, e), max(env.Now, 1)
	t.findParked(env, e, late, numbers, func(env *actor.Env, numbers []uint64, _ []group.Event) {
		for _, n := range numbers {
			if t.g.Unpark(n) {
				env.Hooks.Sometimes("coordinator: parked event acknowledged late")
				e.Answer.Count++
			}
		}
		t.endSearch(env, e, nil)
	})
	return false
}

// unpark begins an OpRevive or an OpDiscard. A release that does not read format 5 would take the events for parked.
func (t *table) unpark(env *actor.Env, e *Request) {
	t.searches = append(t.searches, e)
	done := func(env *actor.Env, count uint64) {
		e.Answer.Count, e.Answer.Upgraded = e.Answer.Count+count, true
		t.awaitProgress(env, e)
	}
	t.askGateway(env, nil, func(env *actor.Env, s *replica.Survey) {
		t.upgraded = s.Upgraded
		switch _, numbers, _ := t.g.Parked(); {
		case !t.goesOn(env, e, nil):
		case !s.Upgraded:
			t.endSearch(env, e, nil)
		case len(e.Receipts) == 0 && e.Op == wire.OpDiscard:
			done(env, t.g.Discard())
		default:
			t.findParked(env, e, e.Receipts, numbers, func(env *actor.Env, numbers []uint64, events []group.Event) {
				if t.goesOn(env, e, t.unparkFound(env, e, numbers, events)) {
					done(env, uint64(len(numbers)))
				}
			})
		}
	})
}

// unparkFound removes or replays all of some parked events, or none.
func (t *table) unparkFound(env *actor.Env, e *Request, numbers []uint64, events []group.Event) error {
	if most := t.g.ReplayMax(); e.Op == wire.OpRevive && len(events) > most {
		return fmt.Errorf("bucket %d: %w: a group may have %d replayed events open there: name fewer, or replay all",
			t.o.Bucket, event.ErrTooLarge, most)
	} else if e.Op == wire.OpRevive && len(events) > t.g.ReplayRoom() {
		return fmt.Errorf("bucket %d: %w: the group has room for %d more replayed events: wait until workers have handled "+
			"others, or replay all", t.o.Bucket, event.ErrBusy, t.g.ReplayRoom())
	}
	if !t.g.Unpark(numbers...) {
		return fmt.Errorf("bucket %d: %w: its list of parked events may have %d gaps: begin with the oldest events, or "+
			"replay or discard all", t.o.Bucket, event.ErrTooLarge, t.g.SpansMax())
	}
	for i := 0; e.Op == wire.OpRevive && i < len(events); i++ {
		env.Hooks.Sometimes("coordinator: single event replayed")
		t.g.Reopen(events[i])
	}
	return nil
}

// findParked gives then the numbers of the parked events that some receipts name, and these events without their
// content. It reads them to compare their checksums: after a restore, another event may have the sequence of a receipt.
func (t *table) findParked(
	env *actor.Env, e *Request, receipts []event.Receipt, among group.Span, then func(*actor.Env, []uint64, []group.Event),
) {
	wanted := make(map[event.Ref]uint32, len(receipts))
	for _, r := range receipts {
		wanted[r.Ref] = r.CRC
	}
	var refs []event.Ref
	var numbers []uint64
	var search func(*actor.Env, uint64)
	search = func(env *actor.Env, from uint64) {
		if from < among.To && len(refs) < len(wanted) {
			t.visitParked(env, e, group.Span{From: from, To: among.To}, func(n uint64, p *group.Parked) {
				if _, ok := wanted[p.Ref]; ok {
					refs, numbers = append(refs, p.Ref), append(numbers, n)
				}
			}, search)
			return
		}
		var events []group.Event
		t.recall(env, refs, func(_ *actor.Env, ev group.Event) { events = append(events, ev.Bare()) },
			func(env *actor.Env, err error) {
				if !t.goesOn(env, e, err) {
					return
				}
				n := 0
				for i, ev := range events {
					if ev.Place.CRC == wanted[refs[i]] && t.g.IsParked(numbers[i]) {
						numbers[n], events[n], n = numbers[i], ev, n+1
					}
				}
				then(env, numbers[:n], events[:n])
			})
	}
	search(env, among.From)
}
