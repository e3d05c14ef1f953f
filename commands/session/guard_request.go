package session

import (
	"cmp"
	"fmt"

	"sierradb/commands"
	"sierradb/commands/internal/link"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/status"
	"sierradb/internal/base/guard"
	"sierradb/internal/base/split"
)

// The store trusts its requests, since the built-in commands check all that clients send. These are the same checks for
// the requests of other modules. A wrong shape is the module's fault. A wrong value may be the client's.

// wrongShape says what a query lacks or must not have, or returns "".
func wrongShape(q *event.Query) string {
	scans := q.Kind == event.ScanStream || q.Kind == event.ScanPartition
	follows := scans && !q.Reverse || q.Kind == event.PullEvents
	switch {
	case !isValidKind(q.Kind):
		return "has no valid Kind"
	case kindOf(q).nodeOnly:
		return "is of a Kind that only the node itself may use"
	case q.Kind == event.Subscribe && !isSessions(q.Subscription):
		return "opens a subscription, which only ESUB and EPSUB can"
	case q.Sink == nil && needsSink(q):
		return "has no Sink for its events"
	case q.Limit < 0 || q.Timeout < 0:
		return "has a negative Limit or Timeout"
	case q.Wait && !follows && q.Kind != event.UseGroup:
		return "has Wait, which only ascending scans, PullEvents and ReadGroup support"
	case q.Filter != nil && !follows && q.Kind != event.ScanPartition && q.Kind != event.Subscribe:
		return "has a Filter, which only scans of a partition, ascending scans of a stream and PullEvents support"
	case q.WithTrimmed.IsAsked && (!follows || q.Kind == event.ScanStream):
		return "has WithTrimmed, which only ascending scans of a partition and PullEvents support"
	case q.Deleted != nil && q.Kind != event.ListStreams:
		return "has Deleted, which only ListStreams supports"
	case (q.Group != nil) != (q.Kind == event.UseGroup):
		return "must have a Group if its Kind is UseGroup, and none otherwise"
	case q.Pull != nil && q.Kind != event.PullEvents && q.Kind != event.UseGroup:
		return "has a Pull, which its Kind does not use"
	case needsPull(q) && (q.Pull == nil || len(q.Pull.Sources) == 0):
		return "has no Pull with Sources"
	case (q.Status != nil || needsStatus(q)) && !hasFittingStatus(q):
		return "has no Status that fits its Kind"
	case q.Kind == event.KillClients && status.ClientsOf(q).Kill == nil:
		return "has no Kill"
	case q.Kind == event.ChangeCluster && status.ChangeOf(q).Change == nil:
		return "has no Change"
	case q.Kind == event.Delete &&
		(q.Deletion == nil || q.Deletion.Kind < event.TrimToLength || q.Deletion.Kind > event.TryRule):
		return "has no Deletion with a valid Kind"
	case q.Kind == event.UseGroup:
		return wrongGroupShape(q)
	}
	return ""
}

func wrongGroupShape(q *event.Query) string {
	switch g := q.Group; g.Op {
	case event.AckEvents, event.FailEvents, event.ExtendLeases, event.ReleaseEvents:
		if len(g.Receipts) == 0 {
			return "has no Receipts"
		}
	case event.ReplayParked, event.DiscardParked, event.RetryEvents:
	case event.CreateGroup, event.DropGroup, event.ListGroups, event.DescribeGroup, event.UpdateGroup, event.ReadGroup,
		event.ListParked, event.ListPending, event.ListConsumers, event.PauseGroup, event.ResumeGroup, event.MoveGroup,
		event.DescribeJob:
		if len(g.Receipts) > 0 {
			return "has Receipts, which its Op does not use"
		}
	default:
		return "has no valid Op"
	}
	if q.Group.Refilter && q.Group.Op != event.UpdateGroup {
		return "has Refilter, which only UpdateGroup uses"
	}
	if needsSink(q) && (q.Limit < 1 || q.Limit > event.DealMax) {
		return fmt.Sprintf("must have a Limit from 1 to %d", event.DealMax)
	}
	return ""
}

func isSessions(f *event.Subscription) bool {
	if f == nil {
		return false
	}
	_, is := f.Sink.(*subscription)
	return is
}

func needsSink(q *event.Query) bool { return kindOf(q).needsSink.holds(q) }

func needsStatus(q *event.Query) bool { return kindOf(q).aboutNode || q.Kind == event.AcceptLoss }

// hasFittingStatus accepts only the types of the package status, because the node asserts them.
func hasFittingStatus(q *event.Query) bool {
	switch request := q.Status.(type) {
	case *status.Survey:
		return request != nil && request.Fits(q.Kind)
	case *status.FailuresRequest:
		return request != nil && request.Fits(q.Kind)
	case *status.ClientsRequest:
		return request != nil && request.Fits(q.Kind)
	case *status.ChangeRequest:
		return request != nil && request.Fits(q.Kind)
	}
	return false
}

func needsPull(q *event.Query) bool {
	return q.Kind == event.PullEvents || q.Kind == event.UseGroup &&
		(q.Group.Op == event.CreateGroup || q.Group.Op == event.MoveGroup)
}

// wrongValue returns an error that wraps event.ErrInvalid if a value in a request of the right shape is out of range.
func (s *Session) wrongValue(r *request) error {
	if r.append != nil {
		t := &r.append.Transaction
		format := s.store.Format()
		return cmp.Or(guard.CheckTransaction(t), guard.CheckExpected(t, format), guard.CheckDueFormat(t, format))
	}
	q := r.query
	if err := cmp.Or(guard.CheckFilter(q.Filter), guard.CheckSelection(&q.Selection, s.partitions)); err != nil {
		return err
	}
	switch q.Kind {
	case event.PullEvents:
		return s.wrongPull(q.Pull)
	case event.ListStreams:
		return guard.CheckDeletedListing(q.Deleted, s.store.Info().Cluster, s.store.Info().Buckets)
	case event.Delete:
		return s.wrongDeletion(q)
	case event.UseGroup:
		return s.wrongGroup(q)
	}
	return nil
}

// wrongCondition gives the condition of a module the check that ETAPPEND gives to that of a client.
func (s *Session) wrongCondition(c *call) error {
	if c.req.append == nil {
		return nil
	}
	t := &c.req.append.Transaction
	return commands.CheckConditionByDefault(t, s.partitions, s.store.Format(), s.env.Hooks, c.spec().Name)
}

// warnOfMistakes reports what is probably wrong with a module's request, and can't be refused.
func (c *call) warnOfMistakes() {
	for _, cause := range likelyMistakes(&c.req) {
		c.s.env.Hooks.Observe(&guard.Warning{Caller: c.spec().Name, Cause: cause})
	}
}

func likelyMistakes(r *request) []string {
	switch q := r.query; {
	case r.append != nil:
		return guard.LikelyMistakes(&r.append.Transaction)
	case lacksKey(q):
		return []string{"StreamKey.Key is not set, so the query misses the stream of that id that other commands use: " +
			"set it, for example with route.HomeOf"}
	case q.Kind == event.Delete && q.Deletion.Rule.MaxAge > 0 && q.Deletion.Rule.MaxAge < link.AgeMin:
		return []string{"a retention policy deletes events after less than a second: MaxAge counts milliseconds, " +
			"and a day has 86400000"}
	}
	return nil
}

func (s *Session) wrongDeletion(q *event.Query) error {
	switch d := q.Deletion; {
	case trims(d):
		return event.CheckStream(q.Stream.ID)
	case d.Kind == event.TryRule && !d.Rule.Limits():
		return guard.Invalidf("TryRule needs a Rule with MaxAge or MaxLength")
	case d.Kind == event.SetRule || d.Kind == event.TryRule:
		return wrongRule(d.Rule)
	case d.Kind != event.ProveCompacted:
		return nil
	case d.Position.Places == nil: // every node would seem to be done
		return guard.Invalidf("ProveSwept needs the Position of a deletion, or one of PullEvents with Latest")
	case split.MayPrecede(&d.Position, s.store.Info().Cluster):
	case d.Position.Cluster != s.store.Info().Cluster:
		return fmt.Errorf("%w: it is one of another store, or of this one before it was restored: "+
			"delete again, which returns a new one", event.ErrWrongPosition)
	}
	return s.wrongPosition(&q.Deletion.Position)
}

func wrongRule(rule event.Rule) error {
	switch {
	case rule.MaxAge < 0 || rule.MaxAge > event.TimestampMax:
		return guard.Invalidf("MaxAge must be 0 to %d milliseconds, got %d: a day has 86400000",
			int64(event.TimestampMax), rule.MaxAge)
	case rule.MaxLength > event.NoVersion:
		return guard.Invalidf("MaxLength must be 0 to %d, got %d", int64(event.NoVersion), rule.MaxLength)
	case !rule.Limits(): // any stored retention policy can be removed
		return nil
	case rule.Exact:
		return cmp.Or(event.CheckStream(rule.Prefix), guard.CheckPrefix(rule.Prefix))
	}
	return guard.CheckPrefix(rule.Prefix)
}

func (s *Session) wrongPosition(p *event.Position) error {
	if split.MayPrecede(p, s.store.Info().Cluster) { // the router knows how many buckets that store had
		return nil
	}
	if n := len(p.Places); p.Places != nil && n != s.store.Info().Buckets || int(p.Turn) >= max(n, 1) {
		return guard.Invalidf("the position is that of a store with another number of buckets")
	}
	return nil
}

func (s *Session) wrongPull(p *event.Pull) error {
	if err := s.wrongPosition(&p.At); err != nil {
		return err
	}
	if p.Since < 0 || p.Since > event.TimestampMax {
		return guard.Invalidf("Since must be 0 to %d milliseconds since 1970, got %d", int64(event.TimestampMax), p.Since)
	}
	for i, source := range p.Sources {
		switch err := guard.CheckPartition(source.Partition, s.partitions); {
		case err != nil:
			return err
		case i > 0 && (source.Stream != nil || p.Sources[0].Stream != nil || source.Partition <= p.Sources[i-1].Partition):
			return guard.Invalidf("the sources must be one stream, or partitions in ascending order")
		case source.Stream == nil:
		case source.Partition != route.PartitionOf(source.Stream.Key, s.partitions):
			return guard.Invalidf("stream %q is not in partition %d", source.Stream.ID, source.Partition)
		case event.CheckStream(source.Stream.ID) != nil:
			return event.CheckStream(source.Stream.ID)
		}
	}
	return nil
}

func (s *Session) wrongGroup(q *event.Query) error {
	g := q.Group
	if g.Op == event.ListGroups {
		return nil
	}
	if err := event.CheckGroupName("group", g.Group.Name); err != nil {
		return err
	}
	if err := wrongPause(g); err != nil {
		return err
	}
	switch g.Op {
	case event.CreateGroup:
		return cmp.Or(wrongSettings(&g.Group, false), guard.CheckRuleFilter(&g.Group.Filter), s.wrongStart(q.Pull))
	case event.MoveGroup:
		return cmp.Or(wrongRun(g.Move.Run), s.wrongStart(q.Pull))
	case event.UpdateGroup:
		return cmp.Or(wrongSettings(&g.Group, true), wrongNewFilter(g))
	case event.ReadGroup:
		return event.CheckGroupName("consumer", g.Consumer)
	case event.FailEvents, event.ReleaseEvents:
		if g.Delay < 0 || g.Delay > waitMax {
			return guard.Invalidf("Delay must be 0 to %d times actor.Millisecond, got %d", link.BlockMax, g.Delay)
		}
	}
	return s.wrongReceipts(g)
}

// wrongStart checks where a group is to begin, or to be moved.
func (s *Session) wrongStart(p *event.Pull) error {
	fromBeginning := !p.Latest && p.Since == 0 && p.At.Places == nil // of all buckets, whatever Sources
	hasAll := len(p.Sources) == s.partitions && p.Sources[0].Stream == nil
	if !fromBeginning && !hasAll {
		return guard.Invalidf("a group reads all partitions, so its Pull needs all %d as Sources", s.partitions)
	}
	return s.wrongPull(p)
}

func wrongRun(name string) error {
	if name == "" {
		return nil
	}
	return event.CheckRunName(name)
}

// wrongPause checks the end of a pause, which only PauseGroup may have.
func wrongPause(g *event.GroupRequest) error {
	until := g.Group.PausedUntil
	isTime := until >= event.PauseEndMin && until <= event.TimestampMax || until == event.UntilResumed
	isDuration := g.Delay >= actor.Millisecond && g.Delay <= waitMax
	switch {
	case g.Op == event.PauseGroup && !(isTime && g.Delay == 0 || isDuration && until == 0):
		return guard.Invalidf("a pause needs either a Delay of 1 to %d times actor.Millisecond, or a PausedUntil that is "+
			"event.UntilResumed or milliseconds since 1970, got %d and %d", link.BlockMax, g.Delay, until)
	case g.Op == event.ResumeGroup && (until != 0 || g.Delay != 0):
		return guard.Invalidf("ResumeGroup ends a pause at once: leave Delay and PausedUntil 0")
	case g.Op == event.CreateGroup && until != 0:
		return guard.Invalidf("a new group is not paused: leave PausedUntil 0, and then ask for PauseGroup")
	}
	return nil
}

// wrongNewFilter checks the filter and the delay of an update.
func wrongNewFilter(g *event.GroupRequest) error {
	switch f := &g.Group.Filter; {
	case g.Group.After != 0 && !g.SetsAfter:
		return guard.Invalidf("an update changes After only with SetsAfter")
	case !g.Refilter && len(f.Tags)+len(f.OtherItems) > 0:
		return guard.Invalidf("an update changes the names and tags of a group only with Refilter")
	case !g.Refilter && !guard.HasPrefixes(f):
		return nil
	}
	return guard.CheckFilter(&g.Group.Filter)
}

// wrongSettings checks the timeout, the tries and the delay. An update leaves a setting as it is if that is 0.
func wrongSettings(g *event.Group, update bool) error {
	keepsTimeout := update && g.Timeout == 0
	keepsTries := update && g.Tries == 0
	switch {
	case !keepsTimeout && (g.Timeout < actor.Millisecond || g.Timeout > waitMax):
		return guard.Invalidf("the Timeout of a group must be 1 to %d times actor.Millisecond, got %d", link.BlockMax,
			g.Timeout)
	case !keepsTries && (g.Tries < 1 || g.Tries > event.TriesMax):
		return guard.Invalidf("the Tries of a group must be 1 to %d, got %d", event.TriesMax, g.Tries)
	case g.OnPark > event.Overtake:
		return guard.Invalidf("OnPark of a group must be 0, event.Hold or event.Overtake, got %d", g.OnPark)
	case g.After < 0 || g.After > event.AfterMax || g.After%actor.Millisecond != 0:
		return guard.Invalidf("After of a group must be whole milliseconds, from 0 to ten years, got %d", g.After)
	}
	return nil
}

func (s *Session) wrongReceipts(g *event.GroupRequest) error {
	if len(g.Receipts) > event.ReceiptsMax {
		return guard.Invalidf("a request may have %d receipts, got %d", event.ReceiptsMax, len(g.Receipts))
	}
	if g.Op == event.DiscardParked && g.Receipts != nil && len(g.Receipts) == 0 {
		return guard.Invalidf("the list of receipts is empty: give at least one, or nil to discard all parked events")
	}
	if g.Op == event.RetryEvents && g.Receipts != nil && len(g.Receipts) == 0 {
		return guard.Invalidf("the list of receipts is empty: give at least one, or nil to retry all delayed events")
	}
	for _, r := range g.Receipts {
		if g.Op == event.AckEvents && r.Lease == 0 {
			return guard.Invalidf("a receipt of a parked event is for ReplayParked or DiscardParked")
		}
		if err := guard.CheckPartition(r.Partition, s.partitions); err != nil {
			return err
		}
	}
	return nil
}
