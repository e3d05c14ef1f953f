package tools

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"sierradb/client"
)

// With --after, an export begins at the position in the end line of an earlier one.

// endLineMax is more than an end line takes with listedGapsMax streams.
const endLineMax = 16 << 20

// readEarlier returns the end line of the file of --after, and checks that the reader can continue it.
func (c *exportCall) readEarlier(ctx context.Context, reader *boundedReader) (*frameEnd, error) {
	file, err := os.Open(c.after)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	end, err := readEndLine(file)
	if err == nil {
		err = checkContinuation(ctx, reader, end)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.after, err)
	}
	return &end, nil
}

// readEndLine reads the last line. It reads the whole file only if that is compressed, in UTF-16, or truncated.
func readEndLine(file *os.File) (end frameEnd, _ error) {
	st, err := file.Stat()
	if err != nil {
		return end, err
	}
	if !st.Mode().IsRegular() {
		return end, errors.New("expected the file of an export, got a directory or a pipe")
	}
	tail := make([]byte, min(st.Size(), endLineMax))
	if _, err := file.ReadAt(tail, st.Size()-int64(len(tail))); err != nil {
		return end, err
	}
	tail = bytes.TrimSpace(tail)
	if l, err := parseFrameLine(tail[bytes.LastIndexByte(tail, '\n')+1:], io.EOF); err == nil && l.End != nil {
		return *l.End, nil
	}
	noteEnd := func(l frameLine) error {
		if l.End != nil {
			end = *l.End
		}
		return nil
	}
	for _, err := range transactionsIn(file, frameCheck{onFrame: noteEnd}) {
		if err != nil {
			return end, err
		}
	}
	return end, nil
}

func checkContinuation(ctx context.Context, reader *boundedReader, end frameEnd) error {
	if end.Position == "" || end.Began == "" {
		return errors.New("the file does not say where it ends, as if it were from an earlier release or had --plain, " +
			"--events, --tag or --since: export everything again, without --after")
	}
	if filter := reader.filter.String(); end.Filter != filter {
		return fmt.Errorf("that export has %s, and this one has %s: give both the same filter", end.Filter, filter)
	}
	for _, err := range reader.pages(ctx, end.Position) {
		if errors.Is(err, client.ErrWrongPosition) {
			return fmt.Errorf("it has events that this store lacks, so that is another store or a restored one: check "+
				"--address, or export everything again, without --after (%w)", err)
		}
		return err
	}
	return nil
}
