package router

import (
	"errors"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
)

// dryRun counts what a retention policy would delete. It has one lookup under way at a time, which bounds its memory.
type dryRun struct {
	*deleting
	bucket           event.BucketID
	before           int64 // events that were stored before this time are too old; 0: none are
	deadline         actor.Instant
	hasCorruptRanges bool     // some log has a corrupt range
	spared           []string // examples of matched streams that lose nothing
}

const (
	dryRunStreams = 1024 // of one lookup: no more than appends can wait for
	dryRunTime    = 5 * actor.Second
)

func (r *Router) startDryRun(env *actor.Env, f *deleting) {
	run := &dryRun{deleting: f, deadline: env.Now + dryRunTime}
	f.Deletion.DryRun = event.DryRun{}
	if age := f.Deletion.Rule.MaxAge; age > 0 {
		run.before = min(max(0, env.Wall-age), event.TimestampMax)
	}
	f.unanswered++
	run.ask(r, env, event.StreamKey{})
}

// ask asks the present bucket for the streams behind one.
func (run *dryRun) ask(r *Router, env *actor.Env, after event.StreamKey) {
	rule := run.Deletion.Rule
	d := replica.DryRun{
		Prefix: rule.Prefix, After: after, Limit: dryRunStreams, MaxLength: rule.MaxLength, Before: run.before,
	}
	if env.Hooks.Buggify("router/dry-run-few-streams") {
		d.Limit = 1
	}
	r.sendLookup(env, replica.DryRunLookup(run, d), run.bucket)
}

// lookedUp takes the next streams of a bucket.
func (run *dryRun) lookedUp(r *Router, env *actor.Env, l *replica.Lookup) *event.Query {
	x := l.Excess()
	if errors.Is(l.Err, event.ErrInvalid) || l.Err == nil && len(x.Losses) != len(x.Streams) {
		l.Err = fmt.Errorf("%w: DRYRUN needs version 0.5.0 on all nodes, and bucket %d was read on an older one: upgrade it",
			event.ErrUnavailable, run.bucket)
	}
	if l.Err != nil {
		run.Err = l.Err
		return run.Query
	}
	run.hasCorruptRanges = run.hasCorruptRanges || !x.IsWhole
	var after event.StreamKey
	if run.count(x) && len(x.Streams) == l.Limit {
		after = x.Streams[l.Limit-1].Stream
	} else if int(run.bucket) == r.o.Buckets-1 {
		return run.finish(!run.hasCorruptRanges)
	} else {
		run.bucket++
	}
	if env.Now >= run.deadline {
		env.Hooks.Sometimes("router: dry run stops at its time limit")
		return run.finish(false)
	}
	run.ask(r, env, after)
	return nil
}

// count adds the streams of an answer. It reports whether the policy may apply to later streams of the bucket.
func (run *dryRun) count(x replica.Excess) bool {
	result := &run.Deletion.DryRun
	for i, s := range x.Streams {
		if !run.Deletion.Rule.AppliesTo(s.Stream.ID) {
			return false // longer ids sort behind the exact one
		}
		if s.Last == event.NoVersion {
			continue
		}
		result.Matched++
		if x.Losses[i] == 0 {
			run.spared = addExample(run.spared, s.Stream.ID)
			continue
		}
		result.Streams++
		result.Events += x.Losses[i]
		result.Examples = addExample(result.Examples, s.Stream.ID)
	}
	return true
}

func (run *dryRun) finish(complete bool) *event.Query {
	result := &run.Deletion.DryRun
	result.Complete = complete && !run.lacksGroups
	for _, id := range run.spared {
		result.Examples = addExample(result.Examples, id)
	}
	return run.Query
}

func addExample(examples []string, id string) []string {
	if len(examples) == event.ExamplesMax || slices.Contains(examples, id) {
		return examples
	}
	return append(examples, id)
}
