package backup_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// A revisionModel has the events and deletions of a random history, and says what a restore has to make of them.
type revisionModel struct {
	*history
	rand      *actor.Rand
	events    []*modelEvent
	deletions []*modelDeletion
	policy    event.Rule // it is older than all events
	moments   []int64
	older     []backup.Source
}

type modelEvent struct {
	storetest.Written
	stream      string
	time        int64
	isCompacted bool // in the store
	isInOlder   bool
}

type modelDeletion struct {
	prefix   string // of all its streams
	time     int64
	events   []*modelEvent
	trims    bool
	erases   bool
	isPurged bool
}

func (d *modelDeletion) isFinal() bool { return d.erases || d.isPurged }

var modelStreams = []string{"a-1", "a-2", "b-1", "b-2"}

func pick[T any](r *actor.Rand, from ...T) T { return from[r.Intn(len(from))] }

func newRevisionModel(t *testing.T, seed uint64) *revisionModel {
	r := actor.NewRand(seed)
	m := &revisionModel{history: newHistory(t, 1+r.Intn(2)), rand: r}
	m.policy = pick(r, event.Rule{}, event.Rule{}, event.Rule{Prefix: "b-", MaxLength: 2},
		event.Rule{Prefix: "b-", MaxAge: 25_000}, event.Rule{Prefix: "b-1", Exact: true, MaxAge: 25_000, MaxLength: 3})
	m.keep(m.policy)
	for _, stream := range modelStreams {
		m.add(stream)
	}
	for range 4 {
		m.moments = append(m.moments, m.pause())
		for range 8 {
			m.step()
		}
	}
	m.add(modelStreams[0])
	return m
}

func (m *revisionModel) add(stream string) {
	w := m.append(stream, 1)
	m.events = append(m.events, &modelEvent{Written: w, stream: stream, time: m.Now()})
}

func (m *revisionModel) note(d modelDeletion, covers func(*modelEvent) bool) {
	d.time = m.Now()
	d.events = slices.DeleteFunc(slices.Clone(m.events), func(e *modelEvent) bool { return !covers(e) })
	m.deletions = append(m.deletions, &d)
}

func (m *revisionModel) step() {
	chosen := pick(m.rand, m.events...)
	upToChosen := func(e *modelEvent) bool { return e.stream == chosen.stream && e.Version <= chosen.Version }
	switch n := m.rand.Intn(32); {
	case n < 12:
		m.add(pick(m.rand, modelStreams...))
	case n < 20:
		m.trim(chosen.Version+1, chosen.stream)
		m.note(modelDeletion{prefix: chosen.stream, trims: true}, upToChosen)
	case n < 22:
		prefix := chosen.stream[:2]
		m.expire(prefix)
		m.note(modelDeletion{prefix: prefix, trims: true}, func(e *modelEvent) bool { return e.stream[:2] == prefix })
	case n < 24:
		m.erase(chosen.Written)
		m.note(modelDeletion{erases: true}, func(e *modelEvent) bool { return e == chosen })
	case n < 25:
		m.trimAndErase(chosen.Version+1, chosen.stream)
		m.note(modelDeletion{trims: true, erases: true}, upToChosen)
	case n < 26:
		m.purge()
		for _, d := range m.deletions {
			d.isPurged = true
		}
	case n < 29:
		m.compact()
		for _, d := range m.deletions {
			for _, e := range d.events {
				e.isCompacted = true
			}
		}
	default:
		m.older = append(m.older, m.sources()...)
		for _, e := range m.events {
			e.isInOlder = e.isInOlder || !e.isCompacted
		}
	}
}

func deletedBy(deletions []*modelDeletion, e *modelEvent, is func(*modelDeletion) bool) bool {
	return slices.ContainsFunc(deletions, func(d *modelDeletion) bool { return is(d) && slices.Contains(d.events, e) })
}

func trims(d *modelDeletion) bool { return d.trims }

// isBeyondPolicy says whether the retention policy would delete an event now.
func (m *revisionModel) isBeyondPolicy(e *modelEvent) bool {
	isTooOld := m.policy.MaxAge > 0 && m.Now()-e.time > m.policy.MaxAge
	isTooLong := m.policy.MaxLength > 0 && uint64(m.last[e.stream].Version-e.Version) >= m.policy.MaxLength
	return m.policy.AppliesTo(e.stream) && (isTooOld || isTooLong)
}

// check restores with some options, compares the result with the model, and makes the model that of the result. It
// returns nil if the restore is rightly refused, or if the model does not know the records of the result.
func (m *revisionModel) check(o backup.PlanOptions, from []backup.Source) *vfs.Mem {
	t := m.t
	o.AcceptLoss, o.Now = true, m.Now()
	stay := slices.DeleteFunc(slices.Clone(m.deletions), func(d *modelDeletion) bool {
		if o.Until != nil {
			return !d.isFinal() && d.time > o.Until.Time
		}
		return !d.isFinal() && d.time >= o.Undo.Since && strings.HasPrefix(d.prefix, o.Undo.Prefix)
	})
	streams := make(map[string]string)
	var want backup.Revised
	for _, e := range m.events {
		if o.Until != nil && e.time > o.Until.Time {
			continue
		}
		isTrimmed := deletedBy(stay, e, trims)
		if !isTrimmed && deletedBy(m.deletions, e, trims) {
			isTrimmed = o.Undo != nil && m.isBeyondPolicy(e)
			if isTrimmed {
				want.LeftDeleted++
			} else {
				want.Revived++
			}
		}
		isFinal := deletedBy(stay, e, (*modelDeletion).isFinal)
		hasContent := !isFinal && (!e.isCompacted || e.isInOlder)
		switch {
		case isTrimmed && hasContent && o.Buckets == 0:
			streams[e.stream] += "u"
			want.Undoable++
		case isTrimmed && !isFinal:
			streams[e.stream] += "t"
			want.Final++
		case isTrimmed:
			streams[e.stream] += "t"
		case hasContent:
			streams[e.stream] += "k"
		default:
			streams[e.stream] += "e"
		}
		e.isCompacted, e.isInOlder = !hasContent, false
	}

	_, err := backup.NewPlan(from, o)
	_, isPolicy := errors.AsType[*backup.PolicyError](err)
	if wantsPolicy := want.LeftDeleted > 0 && (o.Undo.Prefix != "" || want.Revived == 0); isPolicy != wantsPolicy {
		t.Fatalf("the error is %v, and the policy would delete %d events again", err, want.LeftDeleted)
	}
	if isPolicy || err != nil && o.Undo != nil && len(stay) == len(m.deletions) {
		return nil
	}
	p, to := restore(t, o, from...)
	wantStreams(t, to, streams)
	if r := p.Revised; r.Revived != want.Revived || r.Undoable != want.Undoable || r.Final != want.Final ||
		r.LeftDeleted != want.LeftDeleted || (len(r.LeftTo) > 0) != (want.LeftDeleted > 0) {
		t.Errorf("the report is %+v, want the counts of %+v", r, want)
	}
	m.deletions = stay
	if o.Until != nil || o.Buckets > 0 || want.LeftDeleted > 0 {
		return nil
	}
	return to
}

// Whatever an erasure or a purge covers, also after the moment, is in no file of the result. Each other trimmed event
// keeps the content that any source has, so that a second undo brings it back.
func TestRevised_AgainstModel(t *testing.T) {
	seeds := uint64(500)
	if testing.Short() {
		seeds = 100
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newRevisionModel(t, seed)
			drawUndo := func() *backup.Undo {
				return &backup.Undo{Since: pick(m.rand, m.moments...), Prefix: pick(m.rand, "", "a-", "b-"), Emptied: true}
			}
			o := backup.PlanOptions{Older: m.older, Buckets: pick(m.rand, 0, 0, 0, 0, 3)}
			if m.rand.Chance(1, 3) {
				o.Until = &backup.Until{Time: pick(m.rand, m.moments...)}
			} else {
				o.Undo = drawUndo()
			}
			if to := m.check(o, m.sources()); to != nil {
				m.check(backup.PlanOptions{Undo: drawUndo()}, []backup.Source{{FS: to}})
			}
		})
	}
}
