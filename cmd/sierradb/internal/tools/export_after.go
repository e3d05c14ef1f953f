package tools

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"os"
	"reflect"
	"slices"

	"github.com/google/uuid"

	"sierradb/client"
)

// With --after, an export begins at the position in the end line of an earlier one. No command lists the deletions
// since a position, so it finds them by comparing the earlier file with the store.

// An earlierExport is the file of --after.
type earlierExport struct {
	file *os.File
	size int64 // when it was opened: the new export may be appended to it
	end  frameEnd
}

// endLineMax is more than an end line takes with listedGapsMax streams.
const endLineMax = 16 << 20

// openEarlier opens the file of --after, and checks that the reader can continue it.
func (c *exportCall) openEarlier(ctx context.Context, reader *boundedReader) (*earlierExport, error) {
	file, err := os.Open(c.after)
	if err != nil {
		return nil, err
	}
	earlier := &earlierExport{file: file}
	if err = earlier.readEnd(); err == nil {
		err = earlier.checkContinuation(ctx, reader)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", c.after, err), file.Close())
	}
	return earlier, nil
}

// readEnd reads the last line. It reads the whole file only if that is compressed, in UTF-16, or truncated.
func (x *earlierExport) readEnd() error {
	st, err := x.file.Stat()
	if err != nil {
		return err
	}
	if !st.Mode().IsRegular() {
		return errors.New("expected the file of an export, got a directory or a pipe")
	}
	x.size = st.Size()
	tail := make([]byte, min(x.size, endLineMax))
	if _, err := x.file.ReadAt(tail, x.size-int64(len(tail))); err != nil {
		return err
	}
	tail = bytes.TrimSpace(tail)
	if l, err := parseFrameLine(tail[bytes.LastIndexByte(tail, '\n')+1:], io.EOF); err == nil && l.End != nil {
		x.end = *l.End
		return nil
	}
	noteEnd := func(l frameLine) error {
		if l.End != nil {
			x.end = *l.End
		}
		return nil
	}
	for _, err := range x.transactions(frameCheck{onFrame: noteEnd}) {
		if err != nil {
			return err
		}
	}
	return nil
}

func (x *earlierExport) transactions(frames frameCheck) iter.Seq2[*lineGroup, error] {
	return transactionsIn(io.NewSectionReader(x.file, 0, x.size), frames)
}

func (x *earlierExport) checkContinuation(ctx context.Context, reader *boundedReader) error {
	if x.end.Position == "" {
		return errors.New("the file does not say where it ends, as if it were from an earlier release or had --plain, " +
			"--events, --tag or --since: export everything again, without --after")
	}
	if filter := reader.filter.String(); x.end.Filter != filter {
		return fmt.Errorf("that export has %s, and this one has %s: give both the same filter", x.end.Filter, filter)
	}
	for _, err := range reader.pages(ctx, x.end.Position) {
		if errors.Is(err, client.ErrWrongPosition) {
			return fmt.Errorf("it has events that this store lacks, so that is another store or a restored one: check "+
				"--address, or export everything again, without --after (%w)", err)
		}
		return err
	}
	return nil
}

// A deletionFinder finds the events of an earlier export that a read of the whole store does not show. Both have nearly
// the same order, so it keeps little more than the deleted events in memory.
type deletionFinder struct {
	nextBatch func() ([]*lineGroup, error, bool)
	stop      func()
	unseen    map[[2]uuid.UUID]unseenEvent // by key and id
	count     int                          // of the events that were read from the file
	err       error
}

type unseenEvent struct {
	eventRef
	number int // in the file
}

func (x *earlierExport) newDeletionFinder() *deletionFinder {
	f := &deletionFinder{unseen: make(map[[2]uuid.UUID]unseenEvent)}
	f.nextBatch, f.stop = iter.Pull2(inBatches(x.transactions(frameCheck{required: true, onFrame: checkJoined()})))
	return f
}

// checkJoined returns a check that each export of a file continues the one before it. Otherwise the deletions of a
// missing export would go unnoticed, and an event that comes twice would count as deleted.
func checkJoined() func(frameLine) error {
	var last *eventRef
	return func(l frameLine) error {
		switch {
		case l.End != nil:
			last = l.End.Last
		case l.Export != nil && !reflect.DeepEqual(l.Export.After, last):
			return errors.New("this export does not continue the lines before it: join all earlier exports in their " +
				"order, each once, and give that file to --after")
		}
		return nil
	}
}

// readBatch notes the next events of the file, and reports whether there were any.
func (f *deletionFinder) readBatch() bool {
	groups, err, ok := f.nextBatch()
	f.err = cmp.Or(f.err, err)
	for _, g := range groups {
		for i := range g.events {
			e := &g.events[i]
			f.unseen[[2]uuid.UUID{e.PartitionKey, e.ID}] = unseenEvent{eventRef{e.Stream, e.PartitionKey, e.ID}, f.count}
			f.count++
		}
	}
	return ok
}

// take takes an event that the store has.
func (f *deletionFinder) take(e *client.Event) {
	if e.IsErased() {
		return
	}
	key := [2]uuid.UUID{e.PartitionKey, e.ID}
	for {
		if _, found := f.unseen[key]; found || !f.readBatch() {
			delete(f.unseen, key)
			return
		}
	}
}

// finish returns the deleted events, in the order of the file.
func (f *deletionFinder) finish() (deleted []eventRef, err error) {
	for f.readBatch() {
	}
	byNumber := func(a, b unseenEvent) int { return a.number - b.number }
	for _, e := range slices.SortedFunc(maps.Values(f.unseen), byNumber) {
		deleted = append(deleted, e.eventRef)
	}
	return deleted, f.err
}

// findDeletions reads the whole store, and returns its gaps and the deleted events of the earlier export.
func (c *exportCall) findDeletions(
	ctx context.Context, reader *boundedReader, earlier *earlierExport,
) (gapList, []eventRef, error) {
	gaps, deletions := newGapFinder(), earlier.newDeletionFinder()
	defer deletions.stop()
	err := c.checkEvents(reader.pages(ctx, client.Start), func(e *client.Event) {
		gaps.take(e)
		deletions.take(e)
	})
	if err != nil {
		return gapList{}, nil, err
	}
	deleted, err := deletions.finish()
	if err != nil {
		err = fmt.Errorf("%s: %w", c.after, err)
	}
	return gaps.gaps, deleted, err
}
