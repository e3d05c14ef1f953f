package replica

import (
	"cmp"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/node/feed"
	"sierradb/node/replica/internal/retention"
)

// A listing, a dry run and a subscription may concern thousands of streams, each of which takes a search in the index.
// Such a lookup is made in steps, each within the budget of a turn, and is postponed between them (rule S32). Entries
// are applied meanwhile, so each stream is looked at completely within one step, and as it was at the first step.

const (
	// StepStreamsMax is the most streams that one step looks at.
	StepStreamsMax = 128
	// firstStepStreams is how many the first step takes, while their cost is unknown.
	firstStepStreams = 32
)

// lookupProgress is what the earlier steps of a lookup have done. The zero value is for a lookup that begins.
type lookupProgress struct {
	isPaused bool
	done     int // streams in the answer, or sources of the subscriber
	last     int // of those, how many the last step has added
	reads    int // of all steps

	moment deletion.Moment // for which a listing or a dry run holds

	subscriber *feed.Subscriber // has only the sources that are done
	end        event.Place      // of the log when the subscriber was made
}

// stepSize returns how many streams the next step may take. It follows the last step, since a listing finds all of
// them before it knows how many fit into the budget.
func (p *lookupProgress) stepSize(env *actor.Env) int {
	if env.Hooks.Buggify("replica/sort-few-streams") {
		return 1
	}
	return min(cmp.Or(2*p.last, firstStepStreams), StepStreamsMax)
}

// noteStep notes a step that has added so many streams. Its searches count in the budget of the turn even if they have
// read no file.
func (r *Replica) noteStep(p *lookupProgress, streams, readsBefore int) {
	reads := r.log.IndexReads() - readsBefore
	p.done += streams
	p.last = streams
	p.reads += reads
	r.postponed.spent += max(reads, streams)
}

// chooseMoment sets the moment for the next step of a listing or of a dry run. earlier is that of the dry run's earlier
// answers, or zero. If the deletions of the moment can't be read any more, the lookup begins again.
func (p *lookupProgress) chooseMoment(now, earlier deletion.Moment) {
	if p.done > 0 && p.moment.IsReadableAt(now) {
		return
	}
	*p = lookupProgress{moment: now}
	if earlier.End == 0 {
		return
	}
	p.moment.End = earlier.End
	if earlier.IsReadableAt(now) {
		p.moment.Deletions = earlier.Deletions
	}
}

// listStreams takes a step of a listing or of a dry run. A listing is a dry run without a policy.
func (r *Replica) listStreams(env *actor.Env, l *Lookup) {
	p := &l.progress
	d := DryRun{Prefix: l.Prefix, After: l.Stream}
	if l.Kind == CountExcess {
		d = l.dryRun()
	}
	p.chooseMoment(r.log.Moment(), d.At)
	l.Streams = l.Streams[:p.done]
	if p.done > 0 {
		d.After = l.Streams[p.done-1].Stream
	}
	d.Limit = min(l.Limit-p.done, p.stepSize(env))
	if p.done < firstStepStreams && env.Hooks.BuggifyFor("replica/slow-listing", uint64(p.moment.End)) {
		d.Limit, r.postponed.spent = min(d.Limit, 1), TurnLookupReads
	}
	readsBefore := r.log.IndexReads()
	r.log.UseMoment(p.moment)
	x, err := d.Count(r.log, TurnLookupReads)
	r.log.UseMoment(deletion.Moment{})
	r.turn.evaluated.StepStreams = max(r.turn.evaluated.StepStreams, len(x.Streams))
	if !r.postponed.isWarm() {
		return
	}
	had := p.done
	r.noteStep(p, len(x.Streams), readsBefore)
	hasMore := err == nil && p.done < l.Limit && (x.HasEndedEarly || len(x.Streams) == d.Limit)
	// Only the answer to a dry run can say that it has ended early. A short listing would pass for a complete one.
	x.HasEndedEarly = hasMore && l.Kind == CountExcess && p.reads >= retention.ReadsMax
	p.isPaused = hasMore && !x.HasEndedEarly
	l.Streams, l.Err = append(l.Streams, x.Streams...), err
	if l.Kind == CountExcess {
		x.Streams, x.Losses = l.Streams, append(l.Next[:had:had], x.Losses...)
		x.At = p.moment
		l.setExcess(x, err)
	}
}

// firstSources returns how many sources a subscriber gets at once. A page gets all, because it is filled in the same
// step. So does a subscriber of a log with corrupt ranges, where a stream's end may be unknown.
func (r *Replica) firstSources(env *actor.Env, l *Lookup) int {
	if l.Fetch != nil || !r.log.IsWhole() {
		return len(l.Sources)
	}
	return min(len(l.Sources), l.progress.stepSize(env))
}

// makeSubscriber makes the subscriber of a lookup with its first n sources.
func (r *Replica) makeSubscriber(env *actor.Env, from actor.ID, l *Lookup, n int) (*feed.Subscriber, error) {
	sources, readsBefore := l.Sources, r.log.IndexReads()
	l.Sources = sources[:n]
	sub, err := r.feed.Subscribe(env, from, &l.Subscription)
	l.Sources = sources
	if err != nil || n == len(sources) || !r.postponed.isWarm() {
		return sub, err
	}
	l.progress = lookupProgress{isPaused: true, subscriber: sub, end: r.log.End()}
	r.noteStep(&l.progress, n, readsBefore)
	return nil, nil
}

// addSources takes a further step of a subscription. Behind a cold read it keeps no source, and goes on only to ask for
// the blocks of the next ones at the same time.
func (r *Replica) addSources(env *actor.Env, l *Lookup) {
	p := &l.progress
	isWarm := r.postponed.isWarm
	readsBefore := r.log.IndexReads()
	added := 0
	for i, end := p.done, min(p.done+p.stepSize(env), len(l.Sources)); i < end; i++ {
		err := r.checkHome(env, l.Sources[i])
		if err == nil {
			err = r.feed.AddSource(p.subscriber, &l.Subscription, i, p.end, isWarm)
		}
		if isWarm() && err != nil {
			l.Err = err
			r.dropProgress(l)
			return
		}
		if isWarm() {
			added++
		}
		if r.log.IndexReads()-readsBefore >= TurnLookupReads {
			break
		}
	}
	r.turn.evaluated.StepStreams = max(r.turn.evaluated.StepStreams, added)
	r.noteStep(p, added, readsBefore)
	if p.done == len(l.Sources) {
		l.Subscriber, l.Applied = p.subscriber, r.log.Applied()
		l.progress = lookupProgress{}
	}
}

// dropProgress drops what the steps of a lookup have done.
func (r *Replica) dropProgress(l *Lookup) {
	if sub := l.progress.subscriber; sub != nil {
		r.feed.Unsubscribe(sub)
	}
	l.progress = lookupProgress{}
}
