package router

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/feature"
	"sierradb/internal/base/flow"
	"sierradb/node/replica"
)

// deleting is a query of kind event.Delete under way. The router first finds out what has to go, by an ordinary read,
// and then appends a record that says so in absolute numbers: see package deletion.
type deleting struct {
	*event.Query
	read           event.Query       // of an event, or of the cluster
	found          deletion.Numbered // the event
	rules          [][]event.Rule    // the retention policies, by bucket
	proofs         []proof           // by bucket
	unanswered     int               // lookups or appends
	appended       int
	hasCommitTimes bool                // some bucket has commit times
	lacksGroups    bool                // the groups could not be read
	format         segment.StoreFormat // the lowest that a bucket has answered
}

// startDeletion begins a query of kind event.Delete.
func (r *Router) startDeletion(env *actor.Env, q *event.Query) {
	f := &deleting{Query: q, format: segment.FormatNewest}
	switch q.Deletion.Kind {
	case event.TrimToLength, event.TrimToVersion:
		if q.Deletion.Erase {
			r.askFormat(env, f)
		} else {
			r.askEnds(env, f)
		}
	case event.EraseEvent:
		q.Deletion.WasTrimmed = false
		f.read = event.Query{Selection: event.Selection{Kind: event.GetEvent, ID: q.ID, Limit: 1}, Sink: f}
		f.read.MayReach = q.MayReach
		r.startRead(env, f)
	case event.ProveCompacted:
		r.askPlaces(env, f)
	case event.ShowRules, event.AcceptClock, event.RewindTimes:
		r.askEverywhere(env, f, event.Selection{Kind: event.AskDeletions})
	case event.SetRule, event.TryRule:
		q.Deletion.PrefixIsStream = false
		r.askGroups(env, f)
		r.askEverywhere(env, f, event.Selection{Kind: event.AskDeletions})
		if d := q.Deletion; d.Rule.Limits() && !d.Rule.Exact && d.Rule.Prefix != "" {
			r.askEverywhere(env, f, event.Selection{Kind: event.ListStreams, Prefix: d.Rule.Prefix, Limit: 1})
		}
	case event.RaiseFormat:
		r.appendEverywhere(env, f, &deletion.Record{Kind: deletion.Upgrade})
	}
}

// askEnds asks for the first and the last version of the stream that is to be trimmed.
func (r *Router) askEnds(env *actor.Env, f *deleting) {
	l := &replica.Lookup{Owner: f, Selection: f.Selection}
	l.Kind = event.LastVersion
	r.sendLookup(env, l, r.Bucket(l.Partition))
}

func (r *Router) askEverywhere(env *actor.Env, f *deleting, s event.Selection) {
	for b := range r.o.Buckets {
		f.unanswered++
		r.sendLookup(env, &replica.Lookup{Owner: f, Selection: s}, event.BucketID(b))
	}
}

func (r *Router) startRead(env *actor.Env, f *deleting) {
	r.awaited = append(r.awaited, awaited{deleting: f, read: &f.read})
	r.Query(env, &f.read)
}

// awaited is a read or an append that the router has made itself, for a deletion.
type awaited struct {
	*deleting
	read   *event.Query
	append *event.Append
}

// continueDeletion takes every request that is done. A request of the session, such as an ordinary append, is returned
// unchanged. A request that the router has made itself advances its deletion; the result is then the query of that
// deletion if the deletion is done, and nil otherwise.
func (r *Router) continueDeletion(env *actor.Env, a *event.Append, q *event.Query) (*event.Append, *event.Query) {
	i := slices.IndexFunc(r.awaited, func(w awaited) bool { return w.append == a && w.read == q })
	if i < 0 {
		return a, q
	}
	f := r.awaited[i].deleting
	r.awaited = slices.Delete(r.awaited, i, i+1)
	switch d := f.Deletion; {
	case a != nil:
		f.recorded(env, a)
	case q.Err != nil:
		f.Err = q.Err
	case d.Kind == event.ProveCompacted:
		r.prove(env, f, q.Cluster)
	case q.Found || d.WasTrimmed:
		f.Found, d.Partition = q.Found, f.found.Partition
		r.appendRecord(env, f, &deletion.Record{Kind: deletion.Erase, Event: f.found}, r.Bucket(d.Partition))
	}
	return nil, f.ifDone(env)
}

// ifDone returns the query unless it waits for something.
func (f *deleting) ifDone(env *actor.Env) *event.Query {
	if f.unanswered > 0 {
		return nil
	}
	if f.Err != nil && f.appended > 0 {
		env.Hooks.Sometimes("router: record in only some buckets")
		// The error is not wrapped: the refusal of one bucket must not tell the client that nothing was done.
		f.Err = fmt.Errorf("%w: only some buckets have it, so repeat the command: %v", event.ErrTimeout, f.Err)
	}
	return f.Query
}

// Event takes the event that is to be erased.
func (f *deleting) Event(ev *event.Event) bool {
	f.Deletion.WasTrimmed = ev.Fate == event.Trimmed
	f.found = deletion.Numbered{Partition: ev.Partition, Sequence: ev.Sequence}
	f.Deletion.Stream, f.Deletion.Version = strings.Clone(ev.Stream), ev.Version
	return true
}

// lookedUp takes the ends of a stream, or a bucket's answer to askEverywhere.
func (f *deleting) lookedUp(r *Router, env *actor.Env, l *replica.Lookup) *event.Query {
	if onlyWarns := l.Kind == event.ListStreams && !f.Deletion.Strict; !onlyWarns {
		f.Err = cmp.Or(f.Err, ofOlderNode(env, l.Err))
	}
	if l.Kind != event.LastVersion {
		f.noteBucket(l)
		switch {
		case f.unanswered > 0 || f.Err != nil:
		case f.Deletion.Kind == event.AcceptClock || f.Deletion.Kind == event.RewindTimes:
			r.setTime(env, f)
		default:
			r.listedRules(env, f)
		}
	} else {
		f.Found = l.Found
		if f.Found && f.Err == nil {
			d, next := f.Deletion, l.Last+1
			first := d.Number
			if d.Kind == event.TrimToLength {
				first = next - min(d.Number, next)
			} else if first > next { // a slip must not delete everything
				f.Err = fmt.Errorf("%w: MINVERSION must be at most %d, the next version of the stream, got %d",
					event.ErrInvalid, next, first)
				return f.Query
			}
			d.Version = event.Version(max(first, l.First))
			d.Trimmed = uint64(d.Version) - l.First
			d.Partition = l.Partition
			// The record is appended even if nothing is trimmed: a client that repeats the command needs a position
			// after its first try.
			r.appendRecord(env, f, trimRecord(d, l.Stream, event.Version(first)), r.Bucket(l.Partition))
		}
	}
	return f.ifDone(env)
}

// noteBucket takes one answer to askEverywhere.
func (f *deleting) noteBucket(l *replica.Lookup) {
	f.unanswered--
	if l.Kind == event.ListStreams {
		if len(l.Streams) > 0 && l.Streams[0].Stream.ID == l.Prefix {
			f.Deletion.PrefixIsStream = true
		}
		return
	}
	f.rules = append(f.rules, l.Rules)
	f.hasCommitTimes = f.hasCommitTimes || l.Found
	f.format = min(f.format, l.Format)
}

// setTime tells all buckets that the clock is right. A store without commit times has nothing to correct, and keeps its
// format.
func (r *Router) setTime(env *actor.Env, f *deleting) {
	switch {
	case !f.hasCommitTimes:
	case f.Deletion.Kind == event.AcceptClock:
		r.appendEverywhere(env, f, &deletion.Record{Kind: deletion.Accept})
	default:
		// The leaders check this, too, but a leader of an older release would append the record and change nothing.
		f.Err = feature.Rewind.Check(0, r.o.OldestNode(env.Peers))
		if f.Err == nil {
			r.appendEverywhere(env, f, &deletion.Record{Kind: deletion.Rewind})
		}
	}
}

func (r *Router) appendEverywhere(env *actor.Env, f *deleting, record *deletion.Record) {
	for b := range r.o.Buckets {
		r.appendRecord(env, f, record, event.BucketID(b))
	}
}

// appendRecord appends a record to a bucket.
func (r *Router) appendRecord(env *actor.Env, f *deleting, record *deletion.Record, b event.BucketID) {
	a := &event.Append{Transaction: record.Transaction(event.PartitionID(r.o.Partitions))}
	f.unanswered++
	r.awaited = append(r.awaited, awaited{deleting: f, append: a})
	r.appendTo(env, a, b, flow.Note{})
}

// recorded takes the answer to an append of appendRecord.
func (f *deleting) recorded(env *actor.Env, a *event.Append) {
	f.unanswered--
	if a.Err != nil {
		if f.Err == nil || errors.Is(a.Err, event.ErrTimeout) { // it may commit, whatever other buckets have refused
			f.Err = ofOlderNode(env, a.Err)
		}
		return
	}
	f.appended++
	if f.appended == 1 {
		f.warnOfGroups(env)
	}
	f.Deletion.Place = a.Place
}

// ofOlderNode rewords event.ErrInvalid for a request that is valid: only a node of an older release takes such a
// request for invalid.
func ofOlderNode(env *actor.Env, err error) error {
	if errors.Is(err, event.ErrInvalid) {
		env.Hooks.Sometimes("router: older node refuses a deletion")
		return fmt.Errorf("%w: deletions need format 3, and another node runs an older program: upgrade it",
			event.ErrUnavailable)
	}
	return err
}
