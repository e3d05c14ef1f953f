package replica

import (
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
)

// Survey asks a replica for the state of its bucket. The replica answers at once, whatever
// state that is. The block goes to the replica and comes back.
type Survey struct {
	Owner any // the asker's own, untouched
	State event.BucketState

	Sources []event.Source // of the bucket
	Next    []uint64       // by source: the number of its next event, as far as the replica knows without asking others
}

func (r *Replica) stepSurvey(env *actor.Env, from actor.ID, s *Survey) {
	s.State = event.BucketState{
		Bucket: r.o.Bucket, Served: true, Voteless: !r.Votes(), Mending: len(r.healing.found) > 0 && r.halted == "",
		QueueBytes: r.queuedBytes, IndexBytes: r.log.IndexBytes(), Leadership: r.leadershipAt(env.Now),
	}
	s.State.AppendsWait, s.State.ReadsWait = r.waitsAt(env.Now)
	if lost := r.lostMajority(); lost != "" {
		s.State.Reason = lost
	}
	switch {
	case r.halted != "":
		s.State.Err = fmt.Errorf("bucket %d: %w: %s", r.o.Bucket, event.ErrReadOnly, r.halted)
	case r.disk.shortage != nil:
		s.State.Err = r.shortageState()
	case !r.group.alone() && s.State.Leader < 0 && r.leadership.leaderless >= electTicks: // a change of leaders takes less
		s.State.Err = fmt.Errorf("bucket %d: %w: no leader is known", r.o.Bucket, event.ErrUnavailable)
	}
	for p := range r.o.Partitions {
		p := event.PartitionID(p)
		if route.BucketOf(p, r.o.Buckets) != r.o.Bucket {
			continue
		}
		s.State.Events += uint64(r.log.NextSequence(p))
		if damage, _ := r.log.Hole(p); damage != nil {
			s.State.Damaged++
		}
	}
	for _, source := range s.Sources {
		next, _ := r.feed.NextNumber(source) // nobody will get what damage hides
		s.Next = append(s.Next, next)
	}
	env.Tell(from, actor.Event{Kind: SurveyReply, Body: s})
}
