package tools

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/internal/base/wording"
)

// An importer appends transactions in pipelines on one connection, which keep their order across buckets unless other
// clients append, too. Each event expects the exact version of its stream, so if one fails, no later one of that stream
// is stored before it.
type importer struct {
	db       *client.Client
	streams  map[client.StreamID]*importedStream
	queues   queueRoom
	order    orderCheck
	readers  liveReaders
	times    importTimes
	onStored func(bytes int64) // gets the size of each transaction once the store has it; may be nil
	delivers bool              // consumer groups may select the events
	repeats  bool              // the file has a line twice, so any may be there
	latest   time.Time         // of the events that were appended, and of one that the store had before

	reread      iter.Seq2[*lineGroup, error] // the file once more; nil for a pipe
	lastLine    int                          // of the last transaction that store was given
	lookedAhead bool
	continues   bool  // the file has an export with --after
	misplaced   error // a pipe has brought a stored event after a new one of its stream
	doubts      *doubtfulLines
	unmatched   []unmatchedEvents
	imported
}

// imported is the result of an import.
type imported struct {
	Appended  int    `json:"appended"`
	Found     int    `json:"already_there"`
	Deleted   int    `json:"already_deleted"` // of those that were found
	Streams   int    `json:"streams"`
	Behind    int    `json:"streams_with_other_events"`
	Late      int    `json:"behind_newer_events"`
	Overtaken int    `json:"behind_later_lines"`
	Completed int    `json:"completed_transactions"` // of which only the beginning was stored
	NotInFile int    `json:"not_in_file"`
	Address   string `json:"address"`
	Example   string `json:"-"` // of the streams with other events
}

// importedStream is what is known of a stream of the file.
type importedStream struct {
	length  uint64 // as far as appends were answered
	first   uint64 // the events below it are trimmed
	planned uint64 // the same with the appends of the pipeline that is being made
	older   bool   // it had events, and none was appended yet: the next ones of the file may be there
	found   uint64 // while it is older: behind the last event of the file that is there
	met     bool   // one of its events in the file is stored

	lastTime  time.Time  // of the event that it ended with before the import, unless that is deleted
	firstNew  int        // the line of its first event that is not stored, or 0
	unmatched versionSet // the versions that it had before the import, without those of the file
}

// A pipeline ends with one of these.
const (
	pipelineTransactions = 5000
	pipelineBytes        = 4 << 20
)

func newImporter(db *client.Client) *importer {
	return &importer{db: db, streams: make(map[client.StreamID]*importedStream), doubts: newDoubtfulLines(time.Now())}
}

func (im *importer) summary() string {
	return fmt.Sprintf("%s appended and %d already there, in %s",
		wording.Plural(im.Appended, "event"), im.Found, wording.Plural(im.Streams, "stream"))
}

// importAll appends all transactions up to the first error.
func (im *importer) importAll(ctx context.Context, all iter.Seq2[*lineGroup, error]) error {
	im.queues = askQueueRoom(ctx, im.db)
	for groups, unreadable := range inBatches(all) {
		if err := errors.Join(im.store(ctx, groups), unreadable); err != nil {
			return err
		}
	}
	return im.countUnmatched(ctx)
}

// store appends the transactions that are not there. The first one that fails in a pipeline is sent alone, with all the
// patience of a client, so that either there is progress or its error is final.
func (im *importer) store(ctx context.Context, groups []*lineGroup) error {
	if len(groups) == 0 {
		return nil
	}
	if im.lastLine == 0 {
		if err := im.chooseTimes(ctx, groups); err != nil {
			return err
		}
	}
	im.times.findLate(groups)
	im.lastLine = groups[len(groups)-1].line
	for _, g := range groups {
		im.doubts.take(g)
	}
	if err := im.learnLengths(ctx, groups); err != nil {
		return err
	}
	groups, err := im.withoutStored(ctx, groups)
	if err != nil || len(groups) == 0 {
		return cmp.Or(im.misplaced, err)
	}
	protected, err := im.groupsToProtect(ctx)
	if err == nil {
		err = protected.refuseJobs(groups)
	}
	if im.Appended == 0 {
		im.findNewer(ctx, groups[0].events[0].Time)
	}
	for len(groups) > 0 && err == nil && im.misplaced == nil {
		var pipeline []*lineGroup
		if pipeline, err = im.withOneKindOfTime(ctx, groups); err != nil {
			return err
		}
		pipeline = im.nextPipeline(pipeline)
		im.expect(pipeline)
		repeats := im.repeats
		failed := im.sendChecked(ctx, pipeline)
		markOvertaken(pipeline)
		if slices.ContainsFunc(failed, func(g *lineGroup) bool { return errors.Is(g.refusal, client.ErrBusy) }) {
			im.queues.shrink(pipeline)
		} else {
			im.queues.regrow()
		}
		groups = groups[len(pipeline):]
		if len(failed) > 0 {
			groups = append(failed, groups...)
		}
		if im.repeats != repeats {
			groups, err = im.withoutStored(ctx, groups)
			continue
		}
		if len(failed) == 0 {
			continue
		}
		g := groups[0]
		im.expect(groups[:1])
		im.sendAlone(ctx, g)
		if errors.Is(g.refusal, client.ErrWrongVersion) {
			return fmt.Errorf("line %d: another client is appending to its stream: %w", g.line, g.refusal)
		} else if g.refusal != nil {
			return fmt.Errorf("line %d: %w", g.line, g.refusal)
		}
		groups = groups[1:]
	}
	return cmp.Or(im.misplaced, err)
}

// nextPipeline returns the first transactions, as many as may be sent at once.
func (im *importer) nextPipeline(groups []*lineGroup) []*lineGroup {
	// The last transaction of an export waits for all others, so that it proves their import: see checkEarlierImport.
	if before := slices.IndexFunc(groups[1:], func(g *lineGroup) bool { return g.isLast }); before >= 0 {
		groups = groups[:before+1]
	}
	first := im.queues.bucketOf(groups[0])
	change := slices.IndexFunc(groups, func(g *lineGroup) bool { return im.queues.bucketOf(g) != first })
	if change >= 0 && !im.readers.mayMixBuckets(im.db) {
		groups = groups[:change]
	}
	return im.queues.fitting(groups)
}

// markOvertaken marks the transactions that are not stored although a later one is, or may be.
func markOvertaken(groups []*lineGroup) {
	stored := false
	for _, g := range slices.Backward(groups) {
		g.overtaken = g.overtaken || stored && g.versions == nil
		stored = stored || g.versions != nil || errors.Is(g.refusal, client.ErrConnection) ||
			errors.Is(g.refusal, client.ErrTimeout)
	}
}

// learnLengths finds the streams of transactions, and asks how long those are that the file names for the first time.
func (im *importer) learnLengths(ctx context.Context, groups []*lineGroup) error {
	var ids []client.StreamID
	var commands [][]any
	for _, g := range groups {
		g.streams = make([]*importedStream, len(g.events))
		for i := range g.events {
			id := client.StreamID{ID: g.events[i].Stream, PartitionKey: g.events[i].PartitionKey}
			g.streams[i] = im.streams[id]
			if g.streams[i] == nil {
				g.streams[i] = new(importedStream)
				im.streams[id] = g.streams[i]
				ids, commands = append(ids, id), append(commands, []any{"ESVER", id.ID, "PARTITION_KEY", id.PartitionKey})
			}
		}
	}
	var older []client.StreamID
	for i, r := range im.db.Pipeline(ctx, commands...) {
		last := uint64(r.Value.Int)
		found := !r.Value.IsNull()
		err := r.Err
		if err != nil {
			if last, found, err = im.db.KeyedStreamVersion(ctx, ids[i].ID, ids[i].PartitionKey); err != nil {
				return fmt.Errorf("the version of stream %q: %w", ids[i].ID, err)
			}
		}
		if found {
			*im.streams[ids[i]], older = importedStream{length: last + 1, older: true}, append(older, ids[i])
		}
	}
	for some := range slices.Chunk(older, endsAtOnce) {
		if err := im.learnEnds(ctx, some); err != nil {
			return err
		}
	}
	return nil
}

// endsAtOnce limits the memory for the replies of learnEnds, each of which has a whole event.
const endsAtOnce = 256

// learnEnds asks at which version some streams begin, and at which time they end.
func (im *importer) learnEnds(ctx context.Context, ids []client.StreamID) error {
	commands := make([][]any, len(ids))
	for i, id := range ids {
		commands[i] = []any{"ESCAN", id.ID, im.streams[id].length - 1, "+", "PARTITION_KEY", id.PartitionKey, "COUNT", 1}
	}
	for i, r := range im.db.Pipeline(ctx, commands...) {
		if r.Err != nil {
			r.Value, r.Err = im.db.Do(ctx, commands[i]...)
			if r.Err != nil {
				return fmt.Errorf("the end of stream %q: %w", ids[i].ID, r.Err)
			}
		}
		first, _ := r.Value.Get("first_version")
		s := im.streams[ids[i]]
		s.first = uint64(first.Int)
		if s.first < s.length {
			s.unmatched = versionSet{{s.first, s.length}}
		}
		if events, _ := r.Value.Get("events"); len(events.Elems) > 0 {
			timestamp, _ := events.Elems[0].Get("timestamp")
			s.lastTime = time.UnixMilli(timestamp.Int)
		}
	}
	return nil
}

// expect gives the events of some transactions the versions that they come behind, if all are appended. A
// line that comes again takes no version. One with the same id and other content does: it will be refused, and must
// take the later events of its stream with it.
func (im *importer) expect(groups []*lineGroup) {
	for _, g := range groups {
		for _, s := range g.streams {
			s.planned = s.length
		}
	}
	seen := make(map[[2]uuid.UUID]*lineGroup, len(groups))
	for _, g := range groups {
		first := [2]uuid.UUID{g.events[0].PartitionKey, g.events[0].ID}
		if earlier := seen[first]; earlier == nil {
			seen[first] = g
		} else if slices.EqualFunc(earlier.events, g.events, isSameEvent) {
			g.events[0].Expected = impossible
			continue
		}
		for i, s := range g.streams {
			e := &g.events[i]
			e.Expected = client.Empty
			if s.planned > 0 {
				e.Expected = client.Exactly(s.planned - 1)
			}
			s.planned++
		}
	}
}

func isSameEvent(a, b client.NewEvent) bool {
	return a.ID == b.ID && a.Stream == b.Stream && a.Name == b.Name && a.Time.Equal(b.Time) && a.Due.Equal(b.Due) &&
		bytes.Equal(a.Payload, b.Payload) && bytes.Equal(a.Metadata, b.Metadata) && slices.Equal(a.Tags, b.Tags)
}

// send appends transactions in one pipeline, and returns those that have failed.
func (im *importer) send(ctx context.Context, groups []*lineGroup) (failed []*lineGroup) {
	transactions := make([][]client.NewEvent, len(groups))
	for i, g := range groups {
		transactions[i] = g.events
	}
	for i, r := range im.db.PipelineAppends(ctx, transactions...) {
		groups[i].refusal = r.Err
		if r.Err != nil {
			failed = append(failed, groups[i])
		}
		for j := range r.Events {
			im.note(groups[i], r.Events[j].Version)
			im.order.noteSequence(&r.Events[j])
		}
	}
	return failed
}

// sendAlone appends a transaction with the retries of the client.
func (im *importer) sendAlone(ctx context.Context, g *lineGroup) {
	var placed []client.Appended
	placed, g.refusal = im.db.AppendTransaction(ctx, g.events[0].PartitionKey, g.events...)
	for i := range placed {
		im.note(g, placed[i].Version)
		im.order.noteSequence(&placed[i])
	}
}

// note takes the version that the next event of a transaction has.
func (im *importer) note(g *lineGroup, version uint64) {
	e, s := &g.events[len(g.versions)], g.streams[len(g.versions)]
	g.versions = append(g.versions, version)
	if len(g.versions) == 1 && !g.isRest && im.onStored != nil {
		im.onStored(int64(g.size))
	}
	if !s.met {
		s.met = true
		im.Streams++
	}
	if version < s.length {
		im.noteFound(g.line, e.Stream, s, version)
		return
	}
	im.Appended++
	if s.older && s.found < s.length {
		im.Behind++
		im.Example = e.Stream
	}
	if g.overtaken {
		im.Overtaken++
	}
	if g.isRest && len(g.versions) == 1 {
		im.Completed++
	}
	if e.Time.After(im.latest) {
		im.latest = e.Time
	} else if !e.Time.IsZero() && im.latest.Sub(e.Time) >= lateBy {
		im.Late++
		im.times.lateStream = client.StreamID{ID: e.Stream, PartitionKey: e.PartitionKey}
	}
	s.length, s.older = version+1, false
}

// noteFound takes the version of an event that was stored before.
func (im *importer) noteFound(line int, stream string, s *importedStream, version uint64) {
	im.Found++
	im.repeats = im.repeats || !s.older
	if version < s.first {
		im.Deleted++
	}
	isFirstMatch := s.unmatched.remove(version)
	if isFirstMatch && !s.older && version >= s.found && im.misplaced == nil {
		im.misplaced = fmt.Errorf("line %d: stream %q had this event already, so that of line %d is now stored after it: "+
			"for the order of the file, import into a new store", line, stream, s.firstNew)
	}
}
