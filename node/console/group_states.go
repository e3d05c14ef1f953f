package console

import (
	"context"
	"slices"
	"time"
)

const (
	// groupWaitMax is how long the oldest event of a group may wait until the group needs attention.
	groupWaitMax = time.Minute
	// missesShown is how long a group needs attention after it has missed an event, as in the alert SierraGroupMisses.
	missesShown = time.Hour
)

// groupStates reads the states of groups in rounds, since each needs all buckets. A round may take several turns.
type groupStates struct {
	List []group // by name

	round      int
	isComplete bool // the round has ended
}

// load lists at most limit groups behind a name, or all if limit is negative, and reads states until the turn is spent.
// It reports whether more groups follow.
func (s *groupStates) load(ctx context.Context, v *visit, after string, limit int) (hasMore bool, _ error) {
	reply, err := v.db.Do(ctx, "EGROUP", "LIST")
	if err != nil {
		return false, err
	}
	known := make(map[string]group)
	for _, g := range s.List {
		known[g.Name] = g
	}
	s.List = nil
	for _, item := range reply.Elems {
		g, isKnown := known[textOf(item, "group")]
		if !isKnown {
			g = groupOf(item)
			g.IsUnread = true
		}
		if g.Name <= after {
			continue
		}
		if len(s.List) == limit {
			hasMore = true
			break
		}
		s.List = append(s.List, g)
	}
	if s.isComplete {
		s.round++
	}
	s.isComplete = false
	return hasMore, s.readStates(ctx, v)
}

func (s *groupStates) readStates(ctx context.Context, v *visit) error {
	for i, asked := 0, 0; i < len(s.List); i++ {
		g := &s.List[i]
		if !g.IsUnread && g.round == s.round {
			continue
		}
		if asked > 0 && v.spent() {
			return nil
		}
		asked++
		switch state, err := v.db.Do(ctx, "EGROUP", "STATE", g.Name); {
		case err == nil:
			g.update(groupOf(state))
		case codeOf(err) == "NOTFOUND": // it was dropped meanwhile
			s.List = slices.Delete(s.List, i, i+1)
			i--
			continue
		case codeOf(err) == "READERR": // corruption stops only the groups that come to it
			g.Trouble = err.Error()
		default: // each group needs all buckets, so the others would fail, too
			return err
		}
		g.IsUnread = false
		g.round, g.readAt = s.round, time.Now()
	}
	s.isComplete = true
	return nil
}

// update replaces the state of a group with a newer one.
func (g *group) update(next group) {
	next.missedAt = g.missedAt
	if !g.IsUnread && g.Trouble == "" && next.Missed > g.Missed {
		next.missedAt = time.Now()
	}
	*g = next
}

// Unread counts the groups of which only the settings are known.
func (s *groupStates) Unread() (n int) {
	for i := range s.List {
		n += oneIf(s.List[i].IsUnread)
	}
	return n
}

// IsBehind reports whether the oldest event of a group has waited for too long.
func (g group) IsBehind() bool { return g.Lag > 0 && g.Behind >= groupWaitMax }

// IsMissing reports whether a group has recently missed events. The count alone does not tell: nothing resets it, and
// it includes the events that were trimmed before the group was created.
func (g group) IsMissing() bool { return g.Missed > 0 && time.Since(g.missedAt) < missesShown }

// mayHaveChanged reports whether the state of a group may be another by now, although no log has changed.
func (g group) mayHaveChanged() bool {
	age := time.Since(g.readAt)
	fallsBehind := g.Lag > 0 && g.Due == 0 && !g.IsBehind() && g.Behind+age >= groupWaitMax
	resumes := !g.PausedUntil.IsZero() && time.Now().After(g.PausedUntil)
	return g.Pending > 0 || g.Due > 0 && age >= g.Due || fallsBehind || resumes
}

func (g group) condition() int {
	switch {
	case g.IsUnread:
		return consumerUnknown
	case g.Trouble != "" || g.FullBuckets > 0 || g.IsBehind():
		return consumerStuck
	case g.IsMissing():
		return consumerMisses
	case g.Parked > 0 || g.Paused:
		return consumerParks
	case g.Missed > 0:
		return consumerHasMissed
	}
	return consumerWell
}

// findFirst reads the event that holds a group up, or else its first parked event. The group's row is still of use
// without it.
func (g *group) findFirst(ctx context.Context, v *visit) {
	if g.condition() == consumerStuck {
		_ = g.readWorkers(ctx, v)
		g.first = g.findOldest(ctx, v)
		return
	}
	var parked groupList
	if g.Parked > 0 && parked.read(ctx, v, "PARKED", g.Name, 1) == nil && len(parked.Rows) > 0 {
		g.first = &parked.Rows[0].row
	}
}
