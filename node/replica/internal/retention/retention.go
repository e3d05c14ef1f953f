// Package retention appends the records that a bucket's leader writes of its own accord: what retention policies
// delete, seals, and the time. They are appends like those of a client. The package also counts what a policy would
// delete, for a dry run.
package retention

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/node/replica/internal/timekeeping"
)

// Streams is what a dry run needs of a bucket's log.
type Streams interface {
	IsWhole() bool
	// IndexReads counts the work of all searches so far, in reads.
	IndexReads() int
	// SortStreams prepares Streams, in steps of n streams, and returns true once that is done.
	SortStreams(n int) bool
	// Streams appends to dst the next streams behind one whose ids begin with prefix, in order: at most
	// limit. It leaves out most of those that have no event left. SortStreams must have returned true, with
	// nothing applied since.
	Streams(dst []event.StreamEnd, prefix string, after event.StreamKey, limit int) ([]event.StreamEnd, error)
	FirstVersion(p event.PartitionID, key event.StreamKey, next event.Version) (event.Version, error)
	// StoredBefore is the place behind all that was stored before a time.
	StoredBefore(millis int64) (event.Place, error)
	// FirstBehind is the first version of a stream, from first up to next, that stands behind a mark.
	FirstBehind(
		p event.PartitionID, key event.StreamKey, first, next event.Version, mark deletion.Mark,
	) (event.Version, error)
}

// Log is what an enforcer needs of its bucket's log.
type Log interface {
	Streams
	Applied() uint64
	End() event.Place
	DataMax() int
	Format() segment.StoreFormat
	Rules() []event.Rule
	NextVersion(p event.PartitionID, key event.StreamKey) (event.Version, error)
	StreamPositions(
		dst []segment.Position, p event.PartitionID, key event.StreamKey, from, to uint64, limit int, reverse bool,
	) ([]segment.Position, error)

	// AllStreams is Streams with those of the bucket's own partition. It may leave out the streams that have no event
	// behind the entry since.
	AllStreams(
		dst []event.StreamEnd, prefix string, after event.StreamKey, limit int, since uint64,
	) ([]event.StreamEnd, error)
	// Deletions tells the fate of events.
	Deletions() *deletion.Current
	// Expiry is what a prefix loses if all goes that was stored before a time; false if that is nothing new.
	Expiry(prefix string, millis int64) (deletion.Expiry, bool, error)
	// EndOfRound is where the retention policies that were set up to a mark have been applied once: not before the mark,
	// and deletion.Never if they have not yet.
	EndOfRound(at deletion.Mark) deletion.Mark
	// NeedsSeal says whether the last segment has to be compacted. patience is how long deleted content may stay.
	NeedsSeal(wall, patience int64) bool
}

// Time is what an enforcer needs of a [timekeeping.Keeper].
type Time interface {
	Time(env *actor.Env) timekeeping.Time
	HasAgeRule() bool
}

// Replica is what an enforcer needs of its replica.
type Replica interface {
	// MayEvaluate says whether the replica leads, and may decide on appends.
	MayEvaluate() bool
	// MayHaveRecords says whether the own partition has events, or corruption may hide some.
	MayHaveRecords() bool
	IsOnlyVoter() bool
	// LastCommitTime returns the stored time of the last transaction, which may only be proposed.
	LastCommitTime() int64
	// AppendRecord queues an append that succeeds only if the record is the next one. The answer goes to
	// [Enforcer.TakeAnswer] in a later step.
	AppendRecord(env *actor.Env, record *deletion.Record) *event.Append
	// Unreadable reports a failed read, and begins the repair if the cause is corruption.
	Unreadable(env *actor.Env, err error)
}

// Options are the settings of an enforcer.
type Options struct {
	Bucket     event.BucketID
	Partitions int              // of the whole store
	Every      actor.Instant    // how often retention policies are applied
	IsPaused   bool             // only the bucket's own streams are trimmed
	Patience   int64            // for how many milliseconds deleted content may stay in the files
	ClockJump  int64            // the largest jump of the clock that is trusted, in milliseconds
	Memory     *deletion.Memory // of all buckets of the node; nil: deletions have no limit
}

// SortAtOnce is how many streams are sorted in one turn.
const SortAtOnce = 4096

// Enforcer appends the records that are due while its replica leads, one at a time.
type Enforcer struct {
	o       Options
	log     Log
	time    Time
	replica Replica

	termState
	trimmed []fact.RuleApplied // by the policies whose rounds are not reported yet
}

// termState is the part of an enforcer's state that ends with a term.
type termState struct {
	term      uint64
	rules     []event.Rule // of the log, as tasks has them
	tasks     []task       // the one for the bucket's own streams, and one for each rule
	sent      *event.Append
	sentFor   task             // the first task as it is once sent is done
	ruleEntry uint64           // the last one that this leader has proposed and that sets a rule
	sealAt    actor.Instant    // before it, no seal is appended
	appliedAt actor.Instant    // the same for the record that ends a round
	clockAt   actor.Instant    // and for a record of the time
	expiry    *fact.Expired    // what sent does, if it lets events expire
	trimming  fact.RuleApplied // what sent does, if it trims for a retention policy

	searches   map[event.StreamKey]search // for a snapshot, in the streams that a later step need not read again
	eventReads int                        // of these searches, in this step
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

	before        int64 // once expired: what was stored before this time is too old in this round
	isAtSnapshots bool  // the round has come to its last part
	prefixesDone  int   // of deletion.SnapshotPrefixes, in that part
}

const (
	// A step looks at listedMax streams, and trims trimmedMax: no more than appends can wait for.
	listedMax, trimmedMax = 1024, 128
	// ReadsMax is after how many reads a step takes no further stream, because appends wait meanwhile. One stream takes
	// hundreds if it has many index files. The listing does not count, or a long one would leave room for no stream.
	ReadsMax = 2048
	// sealEvery bounds how many small segments come of those who are in a hurry again and again.
	sealEvery = 10 * actor.Second
	// A step that was refused is done again after retryEvery, a round that could not read all after failedEvery.
	retryEvery, failedEvery = actor.Second, 5 * actor.Second
	// A single voter with a retention policy by age stores a commit time clockRecords times in each Options.ClockJump.
	// After a start, its last commit time then says since when it was stopped.
	clockRecords = 16
)

// NewEnforcer returns the enforcer of a replica.
func NewEnforcer(log Log, time Time, replica Replica, o Options) *Enforcer {
	return &Enforcer{o: o, log: log, time: time, replica: replica}
}

// Tick appends the next record, if one is due.
func (e *Enforcer) Tick(env *actor.Env, term uint64, isLeader bool) {
	e.enter(term)
	e.reportRounds(env, isLeader)
	awaitsRecord := e.sent != nil || e.ruleEntry > e.log.Applied()
	if !e.replica.MayEvaluate() || !e.replica.MayHaveRecords() || awaitsRecord {
		return
	}
	e.follow(e.log.Rules())
	now := e.time.Time(env)
	if kind := e.timeRecord(&now); kind != "" && env.Now >= e.clockAt {
		e.clockAt = env.Now + retryEvery
		e.sentFor = e.tasks[0]
		e.appendRecord(env, &deletion.Record{Kind: kind})
		return
	}
	if env.Now >= e.sealAt && e.log.NeedsSeal(env.Wall, e.o.Patience) {
		env.Hooks.Sometimes("keeper: seal")
		e.sealAt = env.Now + sealEvery
		e.sentFor = e.tasks[0]
		e.appendRecord(env, &deletion.Record{Kind: deletion.Seal})
		return
	}
	isNew := func(t task) bool { return !t.once && !t.own }
	if !slices.ContainsFunc(e.tasks, isNew) && env.Now >= e.appliedAt &&
		e.log.EndOfRound(deletion.MarkOf(e.log.End())) == deletion.Never {
		e.appliedAt = env.Now + retryEvery
		e.sentFor = e.tasks[0]
		e.appendRecord(env, &deletion.Record{Kind: deletion.Applied})
		return
	}
	i := slices.IndexFunc(e.tasks, func(t task) bool {
		isDue := t.at <= env.Now || t.waits && now.Doubt == status.ClockTrusted
		return isDue && (t.own || !e.o.IsPaused)
	})
	if i < 0 {
		return
	}
	e.tasks = slices.Concat(e.tasks[i:], e.tasks[:i])
	e.sentFor = e.tasks[0]
	if record := e.enforce(env, &e.sentFor, &now); record != nil {
		env.Hooks.Sometimes("keeper: rule applied")
		e.appendRecord(env, record)
	} else {
		e.goOn()
	}
}

// HasWorkBefore says whether a retention policy is being applied, or is due before some time.
func (e *Enforcer) HasWorkBefore(at actor.Instant) bool {
	isDue := func(t task) bool { return t.at <= at && (t.own || !e.o.IsPaused) }
	return e.sent != nil || slices.ContainsFunc(e.tasks, isDue)
}

// timeRecord returns the kind of the record about time that is due, "" if none is.
func (e *Enforcer) timeRecord(now *timekeeping.Time) deletion.Kind {
	isStale := now.Earliest-e.replica.LastCommitTime() > e.o.ClockJump/clockRecords
	idle := isStale && e.replica.IsOnlyVoter() && e.time.HasAgeRule()
	switch {
	case now.Doubt == status.ClockTrusted && (idle || now.Timeline.IsHeld()):
		return deletion.Clock
	case idle:
		return deletion.Hold
	}
	return ""
}

// enter drops the state of an earlier term.
func (e *Enforcer) enter(term uint64) {
	if e.term != term {
		e.termState = termState{term: term}
	}
}

// restart makes the task for a retention policy's scope due: a policy that is set again is applied at once, too.
func (t *task) restart(rule event.Rule) {
	if !t.own && t.CompareScope(rule) == 0 {
		*t = task{Rule: t.Rule}
	}
}

// follow makes the tasks match the retention policies. A new policy is due at once.
func (e *Enforcer) follow(rules []event.Rule) {
	if e.tasks != nil && slices.Equal(rules, e.rules) {
		return
	}
	if e.tasks == nil {
		e.tasks = []task{{Rule: event.Rule{Prefix: event.LatestPrefix, MaxLength: 1}, own: true}}
	}
	e.tasks = slices.DeleteFunc(e.tasks, func(t task) bool { return !t.own && !hasRule(rules, t.Rule) })
	for _, rule := range rules {
		if !hasRule(e.rules, rule) {
			e.tasks = append(e.tasks, task{Rule: rule})
		}
	}
	e.rules = rules
}

// hasRule looks for a retention policy among some that ascend by their scopes.
func hasRule(rules []event.Rule, rule event.Rule) bool {
	i, found := slices.BinarySearchFunc(rules, rule, event.Rule.CompareScope)
	return found && rules[i] == rule
}

// goOn ends a step of the first task, and lets the others have their turn.
func (e *Enforcer) goOn() { e.tasks = append(e.tasks[1:], e.sentFor) }

// appendRecord appends a record, unless another one comes first: that may end the retention policy that it follows
// from.
func (e *Enforcer) appendRecord(env *actor.Env, record *deletion.Record) {
	e.sent = e.replica.AppendRecord(env, record)
}

// HasSent says whether an append is the enforcer's own.
func (e *Enforcer) HasSent(a *event.Append) bool { return a == e.sent }

// TakeAnswer takes the answer to a record that this leader has appended for a retention policy. After a
// refusal, the task is tried again later.
func (e *Enforcer) TakeAnswer(env *actor.Env, a *event.Append) {
	if a != e.sent {
		return
	}
	e.sent = nil
	if a.Err != nil {
		e.sentFor = e.tasks[0]
		e.sentFor.at = max(e.sentFor.at, env.Now+retryEvery)
	} else {
		e.countTrims()
	}
	e.trimming = fact.RuleApplied{}
	e.goOn()
}

// NoteProposed notes that a record is proposed as the entry with a term and an index. An expiry is reported now, since
// the leader may never learn that it was committed.
func (e *Enforcer) NoteProposed(env *actor.Env, a *event.Append, term, index uint64) {
	switch t := &a.Transaction; deletion.Kind(t.Events[0].Name) {
	case deletion.Expire:
		if a == e.sent {
			e.expiry.Committed = a.Assigned[0].Timestamp
			env.Hooks.Observe(e.expiry)
		}
	case deletion.Trim:
		if a == e.sent {
			e.trimming.Committed = a.Assigned[0].Timestamp
		}
	case deletion.Keep, deletion.KeepStream:
		e.enter(term)
		e.ruleEntry = index
		rule := deletion.Decode(&event.Event{Name: t.Events[0].Name, Payload: t.Events[0].Payload}).Rule
		for i := range e.tasks {
			e.tasks[i].restart(rule)
		}
		e.sentFor.restart(rule)
	}
}
