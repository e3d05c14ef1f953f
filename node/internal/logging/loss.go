package logging

import (
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/placement"
	"sierradb/node/replica"
)

// What is logged when a node may have lost events that it had confirmed.

// amnesia logs the beginning and the end of a replica's doubt about the end of its log.
func (j *EventLogger) amnesia(f *fact.Amnesia) {
	switch {
	case !f.Over && f.Precaution && f.Unmarked:
		j.log.Info("the bucket's files don't record how this node was stopped, which is normal after an upgrade from "+
			"0.1.0: it asks the other nodes for the end of the bucket's log before it votes", "bucket", f.Bucket)
	case !f.Over && f.Precaution:
		j.log.Info("this node may have lost power, or was stopped under load: it asks the other nodes for the end of the "+
			"bucket's log before it votes", "bucket", f.Bucket)
	case !f.Over:
		// A graceful stop may come between the note of a batch and its write, and that looks like a loss of the batch.
		j.log.Info("the last write to the bucket's log may be missing, as after a crash or a stop under load: this "+
			"replica does not vote until it has caught up", "bucket", f.Bucket)
	case f.Known:
		j.log.Info("the end of the bucket's log is complete again", "bucket", f.Bucket)
	default:
		j.log.Warn("too few nodes can tell whether the end of the bucket's log is complete: this node votes again",
			"bucket", f.Bucket)
	}
}

func (j *EventLogger) waiting(f *fact.Waiting) {
	j.log.Error("buckets have no leader until this node gets back the events that it may have lost. If no node can "+
		"supply them, ECLUSTER ACCEPT-LOSS on this node resumes without them, although they may have been acknowledged",
		"buckets", placement.List(f.Buckets), "reason", f.Reason)
}

// lossAccepted also passes the order on to the goroutine that repairs buckets.
func (j *EventLogger) lossAccepted(f *fact.LossAccepted) {
	j.log.Warn("ECLUSTER ACCEPT-LOSS: the bucket resumes; acknowledged events may be lost, and deletions undone",
		"bucket", f.Bucket, "reason", f.Reason)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.accepted[f.Bucket] = f.Mending
	select {
	case j.accepts <- struct{}{}:
	default:
	}
}

// Accepts returns a channel that has a value when the answer of [EventLogger.IsAccepted] may have changed.
func (j *EventLogger) Accepts() <-chan struct{} { return j.accepts }

// IsAccepted reports whether an operator has accepted a loss for a bucket that is being repaired.
func (j *EventLogger) IsAccepted(b event.BucketID) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.accepted[b]
}

func (j *EventLogger) divergence(f *replica.Divergence) {
	const advice = "see A replica has diverged in docs/operating/failures.md"
	switch {
	case f.Diverged:
		j.log.Error("the log differs from those of the majority, so other nodes serve the bucket: "+advice,
			"bucket", f.Bucket, "entry", f.Entry, "file", f.File)
	case f.Entry > 0:
		j.log.Error("the log differs from that of another voter, and no majority agrees: "+advice,
			"bucket", f.Bucket, "entry", f.Entry, "file", f.File)
	default:
		j.log.Warn("the log counts as right again: a majority of the present voters has it", "bucket", f.Bucket)
	}
}
