package replica

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// retentionLog is the part of a [Log] that knows commit times, retention policies and deletions.
type retentionLog interface {
	// Format is that of the store.
	Format() segment.StoreFormat
	// Upgraded says whether the store is of format 5 or later.
	Upgraded() bool
	// LastTick is a tick that no transaction of the log exceeds, unless corruption hides it.
	LastTick() int64
	// Timeline says when the applied transactions count as stored.
	Timeline() deletion.Timeline
	// Rules says how much is kept, in the order of the scopes. Nobody may change them.
	Rules() []event.Rule
	// Deletions tells the fate of events.
	Deletions() *deletion.Current
	// DeletionBytes does the same for what it knows of deletions.
	DeletionBytes() int64
	// Expiry is what a prefix loses if all goes that was stored before a time; false if that is nothing new.
	Expiry(prefix string, millis int64) (deletion.Expiry, bool, error)
	// StoredBefore is the place behind all that was stored before a time.
	StoredBefore(millis int64) (event.Place, error)
	// FirstBehind is the first version of a stream, from first up to next, that stands behind a mark.
	FirstBehind(
		p event.PartitionID, key event.StreamKey, first, next event.Version, mark deletion.Mark,
	) (event.Version, error)
	// EndOfRound is where the retention policies that were set up to a mark have been applied once: not before the mark,
	// and deletion.Never if they have not yet.
	EndOfRound(at deletion.Mark) deletion.Mark

	// Hurried is where the last record stands that asks for a compaction at once.
	Hurried() deletion.Mark
	// NeedsSeal says whether the last segment has to be compacted. patience is how long deleted content may stay.
	NeedsSeal(wall, patience int64) bool
	// Compacted says up to where all deletions are out of the files, and what is left.
	Compacted() (through deletion.Mark, why string)
}

// retention is the part of a leader that appends records of its own accord: what rules delete, seals, and the time.
// They are appends like those of a client, one at a time.
type retention struct {
	term      uint64
	rules     []event.Rule // of the log, as tasks has them
	tasks     []task       // the one for the bucket's own streams, and one for each rule
	sent      *event.Append
	sentFor   task                // the first task as it is once sent is done
	ruleEntry uint64              // the last one that this leader has proposed and that sets a rule
	sealAt    actor.Instant       // before it, no seal is appended
	appliedAt actor.Instant       // the same for the record that ends a round
	clockAt   actor.Instant       // and for a record of the time
	expiry    *event.Expired      // what sent does, if it lets events expire
	trimming  event.RuleApplied   // what sent does, if it trims for a retention policy
	trimmed   []event.RuleApplied // by the policies whose rounds are not reported yet
}

// task is how far a rule is applied.
type task struct {
	event.Rule
	own     bool
	once    bool            // it has been applied
	at      actor.Instant   // when it goes on
	failed  bool            // something could not be read in this round
	partial bool            // a stream was left out in this round, since deletions may take no more memory
	waits   bool            // its age was left out in this round or the last one, since the time is in doubt
	expired bool            // its age is applied in this round
	through deletion.Mark   // of an exact policy: the frames up to it are too old in this round
	after   event.StreamKey // trims are, up to this stream
	began   uint64          // the entry that was applied when this round began to list streams
	visited uint64          // the same of the last complete round: a stream without a later event is short enough
}

const (
	// A step looks at listedMax streams, and trims trimmedMax: no more than appends can wait for.
	listedMax, trimmedMax = 1024, 128
	// sealEvery bounds how many small segments come of those who are in a hurry again and again.
	sealEvery = 10 * actor.Second
	// A step that was refused is done again after retryEvery, a round that could not read all after failedEvery.
	retryEvery, failedEvery = actor.Second, 5 * actor.Second
	// A single voter with a retention policy by age stores a commit time clockRecords times in each Options.ClockJump.
	// After a start, its last commit time then says since when it was stopped.
	clockRecords = 16
)

// tickRetention appends the next record, if one is due.
func (r *Replica) tickRetention(env *actor.Env) {
	k := r.retention.enter(r.term)
	k.reportRounds(env, r.isLeader)
	awaitsRecord := k.sent != nil || k.ruleEntry > r.log.Applied()
	if !r.mayEvaluate() || r.log.Stored() == 0 || awaitsRecord {
		return
	}
	k.follow(r.log.Rules())
	now := r.Time(env)
	if kind := r.timeRecord(&now); kind != "" && env.Now >= k.clockAt {
		k.clockAt, k.sentFor = env.Now+retryEvery, k.tasks[0]
		r.appendRecord(env, &deletion.Record{Kind: kind})
		return
	}
	if env.Now >= k.sealAt && r.log.NeedsSeal(env.Wall, r.o.patience()) {
		env.Hooks.Sometimes("keeper: seal")
		k.sealAt, k.sentFor = env.Now+sealEvery, k.tasks[0]
		r.appendRecord(env, &deletion.Record{Kind: deletion.Seal})
		return
	}
	isNew := func(t task) bool { return !t.once && !t.own }
	if !slices.ContainsFunc(k.tasks, isNew) && env.Now >= k.appliedAt &&
		r.log.EndOfRound(deletion.MarkOf(r.log.End())) == deletion.Never {
		k.appliedAt, k.sentFor = env.Now+retryEvery, k.tasks[0]
		r.appendRecord(env, &deletion.Record{Kind: deletion.Applied})
		return
	}
	i := slices.IndexFunc(k.tasks, func(t task) bool {
		isDue := t.at <= env.Now || t.waits && now.Doubt == event.ClockTrusted
		return isDue && (t.own || !r.o.KeepPaused)
	})
	if i < 0 {
		return
	}
	k.tasks = slices.Concat(k.tasks[i:], k.tasks[:i])
	k.sentFor = k.tasks[0]
	if record := r.enforce(env, &k.sentFor, &now); record != nil {
		env.Hooks.Sometimes("keeper: rule applied")
		r.appendRecord(env, record)
	} else {
		k.goOn()
	}
}

// timeRecord returns the kind of the record about time that is due, "" if none is.
func (r *Replica) timeRecord(now *Time) deletion.Kind {
	idle := r.group.onlyVoter() && now.Earliest-r.lastCommitTime() > r.o.clockJump()/clockRecords && r.hasAgeRule()
	switch {
	case now.Doubt == event.ClockTrusted && (idle || now.Timeline.IsHeld()):
		return deletion.Clock
	case idle:
		return deletion.Hold
	}
	return ""
}

// enter drops the state of an earlier term.
func (k *retention) enter(term uint64) *retention {
	if k.term != term {
		*k = retention{term: term, trimmed: k.trimmed}
	}
	return k
}

// restart makes the task for a retention policy's scope due: a policy that is set again is applied at once, too.
func (t *task) restart(rule event.Rule) {
	if !t.own && t.CompareScope(rule) == 0 {
		*t = task{Rule: t.Rule}
	}
}

// follow makes the tasks match the retention policies. A new policy is due at once.
func (k *retention) follow(rules []event.Rule) {
	if k.tasks != nil && slices.Equal(rules, k.rules) {
		return
	}
	if k.tasks == nil {
		k.tasks = []task{{Rule: event.Rule{Prefix: event.LatestPrefix, MaxLength: 1}, own: true}}
	}
	k.tasks = slices.DeleteFunc(k.tasks, func(t task) bool { return !t.own && !hasRule(rules, t.Rule) })
	for _, rule := range rules {
		if !hasRule(k.rules, rule) {
			k.tasks = append(k.tasks, task{Rule: rule})
		}
	}
	k.rules = rules
}

// hasRule looks for a retention policy among some that ascend by their scopes.
func hasRule(rules []event.Rule, rule event.Rule) bool {
	i, found := slices.BinarySearchFunc(rules, rule, event.Rule.CompareScope)
	return found && rules[i] == rule
}

// goOn ends a step of the first task, and lets the others have their turn.
func (k *retention) goOn() { k.tasks = append(k.tasks[1:], k.sentFor) }

// appendRecord appends a record, unless another one comes first: that may end the retention policy that it follows
// from.
func (r *Replica) appendRecord(env *actor.Env, record *deletion.Record) {
	r.retention.sent = r.recordAppend(env, record)
	r.enqueue(env, request{from: env.Self, append: r.retention.sent, deadline: env.Now + r.o.Timeout})
}

// recordAppend returns the append of a record that has to be the next one.
func (r *Replica) recordAppend(env *actor.Env, record *deletion.Record) *event.Append {
	own := event.PartitionID(r.o.Partitions)
	a := &event.Append{Transaction: record.Transaction(own)}
	t := &a.Transaction
	t.ID = event.NewID(env.Rand, r.log.Stored(), t.Key)
	next, _ := r.log.NextVersion(own, deletion.Stream) // with an error, the append is refused
	ev := &t.Events[0]
	ev.ID = t.ID
	ev.Timestamp = r.log.Stored()
	ev.Expected = event.Expected{Kind: event.Empty}
	next = max(next, r.uncommitted.streams[streamRef{own, deletion.Stream}].next)
	if next > 0 {
		ev.Expected = event.At(next - 1)
	}
	return a
}

// stepRetentionAnswer takes the answer to a record that this leader has appended for a retention policy. After a
// refusal, the task is tried again later.
func (r *Replica) stepRetentionAnswer(env *actor.Env, a *event.Append) {
	k := &r.retention
	if a != k.sent {
		return
	}
	k.sent = nil
	if a.Err != nil {
		k.sentFor = k.tasks[0]
		k.sentFor.at = max(k.sentFor.at, env.Now+retryEvery)
	} else {
		k.countTrims()
	}
	k.trimming = event.RuleApplied{}
	k.goOn()
}

// noteRecord notes that the entry at index is proposed for an append, which may be a record. An expiry is reported now,
// since the leader may never learn that it was committed.
func (r *Replica) noteRecord(env *actor.Env, a *event.Append, index uint64) {
	switch t := &a.Transaction; r.recordKind(t) {
	case deletion.Expire:
		if a == r.retention.sent {
			env.Hooks.Observe(r.retention.expiry)
		}
	case deletion.Keep, deletion.KeepStream:
		k := r.retention.enter(r.term)
		k.ruleEntry = index
		rule := deletion.Decode(&event.Event{Name: t.Events[0].Name, Payload: t.Events[0].Payload}).Rule
		for i := range k.tasks {
			k.tasks[i].restart(rule)
		}
		k.sentFor.restart(rule)
	}
}
