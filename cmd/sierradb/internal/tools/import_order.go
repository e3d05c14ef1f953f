package tools

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
)

// The append of another client may pass that of a pipeline in its bucket, which then comes behind later appends of the
// pipeline in other buckets. No reply shows that. So an import counts the events of the store after each pipeline, and
// reads the pipeline back if the store has got more than those of the import.

// An orderCheck is what an import knows of other writers.
type orderCheck struct {
	position  string // before the next pipeline; "" if the server has told none
	others    int64  // the events of the store at that time that the import has not appended; -1 if that is unknown
	isRefused bool   // the user may not read all streams

	sequences map[client.PartitionID]uint64 // behind the last event that a reply has had
	hasGap    bool                          // the replies to the last pipeline lack a sequence
}

const (
	// countedPartitionsMax is up to where asking each partition costs less than reading a pipeline back.
	countedPartitionsMax = 1024
	// readBackMax keeps an import from waiting for ever for a bucket that is unavailable.
	readBackMax = time.Minute
)

func (o *orderCheck) noteSequence(e *client.Appended) {
	if o.sequences == nil {
		o.sequences = make(map[client.PartitionID]uint64)
	}
	next, isKnown := o.sequences[e.Partition]
	o.hasGap = o.hasGap || isKnown && e.Sequence > next
	o.sequences[e.Partition] = max(next, e.Sequence+1)
}

// sendChecked is send for new transactions. It also counts the events that readers get after later lines.
func (im *importer) sendChecked(ctx context.Context, pipeline []*lineGroup) (failed []*lineGroup) {
	if im.firstOfLastBucket(pipeline) == 0 {
		return im.send(ctx, pipeline)
	}
	o := &im.order
	if o.position == "" {
		im.findEnd(ctx)
	}
	position, others := o.position, o.others
	o.hasGap = false
	failed = im.send(ctx, pipeline)
	im.findEnd(ctx)
	if others >= 0 && o.others == others {
		return failed
	}
	if isRead := position != "" && im.readBack(ctx, pipeline, position); isRead {
		return failed
	}
	if o.hasGap || others >= 0 && o.others >= 0 {
		for _, g := range pipeline[:im.firstOfLastBucket(pipeline)] {
			im.noteOvertaken(g)
		}
	}
	return failed
}

// firstOfLastBucket returns from where on all transactions of a pipeline go to one bucket, which keeps their order.
func (im *importer) firstOfLastBucket(pipeline []*lineGroup) int {
	last := im.queues.bucketOf(pipeline[len(pipeline)-1])
	for i, g := range slices.Backward(pipeline) {
		if im.queues.bucketOf(g) != last {
			return i + 1
		}
	}
	return 0
}

// findEnd asks for the position and the number of events. After a failure, the earlier position will do.
func (im *importer) findEnd(ctx context.Context) {
	o := &im.order
	o.others = -1
	if o.isRefused {
		return
	}
	commands := [][]any{{"EPREAD", "*", "FROM", client.Latest, "COUNT", 0}}
	if im.queues.partitions <= countedPartitionsMax {
		for p := range im.queues.partitions {
			commands = append(commands, []any{"EPSEQ", p})
		}
	}
	replies := im.db.Pipeline(ctx, commands...)
	if position, has := replies[0].Value.Get("position"); has {
		o.position = position.Text()
	}
	var events int64
	for i, r := range replies {
		if r.Err != nil {
			o.isRefused = errors.Is(r.Err, client.ErrNoPerm)
			return
		}
		if i > 0 && !r.Value.IsNull() {
			events += r.Value.Int + 1
		}
	}
	if len(replies) > 1 {
		o.others = events - int64(im.Appended)
	}
}

// readBack compares the order of the events behind a position with that of a pipeline. It returns false if it can't.
func (im *importer) readBack(ctx context.Context, pipeline []*lineGroup, position string) bool {
	if im.order.isRefused {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, readBackMax)
	defer cancel()
	unread := make(map[[2]uuid.UUID]int, len(pipeline))
	for i, g := range slices.Backward(pipeline) { // of a line that comes twice, the first one counts
		if g.versions != nil || client.MayHaveRun(ctx, g.refusal) {
			unread[[2]uuid.UUID{g.events[0].PartitionKey, g.events[0].ID}] = i
		}
	}
	latest := 0
	for e, err := range im.db.Follow(ctx, client.All().UntilEnd(), position) {
		if err != nil {
			return false
		}
		key := [2]uuid.UUID{e.PartitionKey, e.ID}
		if i, isOwn := unread[key]; isOwn {
			delete(unread, key)
			if i < latest {
				im.noteOvertaken(pipeline[i])
			}
			latest = max(latest, i)
		}
		if len(unread) == 0 { // the other writers may never let the read end
			break
		}
	}
	return true
}

// noteOvertaken counts the stored events of a transaction once. Those that are not stored yet count when they are.
func (im *importer) noteOvertaken(g *lineGroup) {
	if !g.overtaken {
		g.overtaken = true
		im.Overtaken += len(g.versions)
	}
}
