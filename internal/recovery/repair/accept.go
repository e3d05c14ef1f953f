package repair

import (
	"fmt"
	"path"
	"slices"

	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
)

// Loss is what a plan gives up of the log of one bucket.
type Loss struct {
	Bucket  event.BucketID
	Entries []segment.Run  // the ranges of entries that are lost in the middle of the log
	Events  []inspect.Lost // the events of those entries, as far as later events of their partitions tell
	// Ends is set if the end of the log is lost, or may be lost. It has the first missing sequence of each partition.
	Ends []segment.NextSequence
}

// lossOf returns the Loss of a bucket, and adds it if necessary. Buckets are repaired one after the other, so only the
// last Loss can match.
func (p *Plan) lossOf(b event.BucketID) *Loss {
	if n := len(p.Losses); n == 0 || p.Losses[n-1].Bucket != b {
		p.Losses = append(p.Losses, Loss{Bucket: b})
	}
	return &p.Losses[len(p.Losses)-1]
}

// loseEnd records that everything behind the entries that log has read is given up.
func (p *Plan) loseEnd(b event.BucketID, log *inspect.Log) {
	loss := p.lossOf(b)
	loss.Ends = nil
	for i := range p.identity.Partitions {
		if id := event.PartitionID(i); route.BucketOf(id, p.identity.Buckets) == b {
			loss.Ends = append(loss.Ends, segment.NextSequence{Partition: id, Sequence: log.NextSequence(id)})
		}
	}
}

// acceptLoss lets the log of a bucket go on without the entries that can't be repaired. Later entries stay. If there is
// no later entry, the log is cut, and the numbers of the lost events are assigned again. acceptLoss returns whether it
// has changed anything.
func (p *Plan) acceptLoss(b event.BucketID, log *inspect.Log, left []inspect.Corruption) (bool, error) {
	if p.hasPeers(log) {
		p.HasPeers = true
		return false, nil // the other nodes have the entries
	}
	seed := segment.Seed(p.identity.Salt, b, 0)
	accepted, err := bucket.ReadAccepted(p.view, log.Dir, seed)
	if err != nil {
		return false, err
	}
	known := len(accepted)
	changed := false
	for i := range left {
		d := &left[i]
		a := Action{CorruptionError: d.CorruptionError, Entries: d.Missing(), How: "without what is lost"}
		isEnd := d.Next == 0
		switch {
		case d.Segment == 0, isEnd && (d.First == 1 || p.isCut[b]):
			continue // raft.state or the whole log is lost, or the log is cut already
		case isEnd:
			a.Note = fmt.Sprintf("the log goes on after entry %d, and numbers of lost events are given again", d.First-1)
			if err := p.cutLog(b, log, d); err != nil {
				return false, err
			}
			p.isCut[b], changed = true, true
			p.loseEnd(b, log)
		case d.Missing() == 0 || accepted.Has(d.First, d.Last):
			continue
		default:
			a.Note = "versions of lost events may be given again"
			accepted = append(accepted, segment.Run{First: d.First, Last: d.Last})
		}
		p.Actions = append(p.Actions, a)
	}
	if len(accepted) > known {
		loss := p.lossOf(b)
		loss.Entries = append(loss.Entries, accepted[known:]...)
		for _, l := range log.Lost {
			if !event.IsOwn(l.Partition, p.identity.Partitions) && !slices.Contains(loss.Events, l) {
				loss.Events = append(loss.Events, l)
			}
		}
		data := segment.EncodeAccepted(seed, accepted)
		p.view.replace(path.Join(log.Dir, bucket.AcceptedName), piece{data: data, size: int64(len(data))}, true)
	}
	return changed || len(accepted) > known, nil
}

// cutLog ends the log of a bucket before corruption that no valid frame follows.
func (p *Plan) cutLog(b event.BucketID, log *inspect.Log, d *inspect.Corruption) error {
	_, term, _ := log.Last()
	err := p.cutSegments(b, d)
	term = max(term, log.State.Term, p.identity.RestoredAt()) + bucket.CutTerms
	p.writeState(b, segment.State{Term: term, Commit: d.First - 1})
	return err
}

func (p *Plan) cutSegments(b event.BucketID, d *inspect.Corruption) error {
	files, err := inspect.Segments(p.view, b)
	if err != nil {
		return err
	}
	for _, n := range files {
		if n > d.Segment || n == d.Segment && d.From == 0 {
			p.view.discard(inspect.SegmentPath(b, n))
		} else if n == d.Segment {
			p.view.truncate(inspect.SegmentPath(b, n), d.From)
		}
	}
	return nil
}

func (p *Plan) writeState(b event.BucketID, st segment.State) {
	data := segment.EncodeState(segment.Seed(p.identity.Salt, b, 0), st)
	p.view.replace(inspect.StatePath(b), piece{data: data, size: int64(len(data))}, true)
}
