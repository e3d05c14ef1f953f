package tools

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/textfile"
	"sierradb/core/route"
	"sierradb/internal/base/wording"
)

// A framed export begins with a header line and ends with a line that counts its events, so that an import can tell
// whether the file is complete. The header lists the streams with gaps, so that even the import of a pipe can stop
// before it appends.
//
// The end line has no checksum, so that it stays valid if a tool such as jq reformats the file. To list the gaps first,
// a framed export reads the events twice.

// The versions of the header. An export with --after has its own, since a release that doesn't check it must refuse it.
const (
	wholeVersion     = 1
	continuedVersion = 2
)

// A frameLine is a line of a framed export that is no event. It has one of the fields.
type frameLine struct {
	Export  *frameHeader `json:"export,omitempty"`
	Deleted []deletedRef `json:"deleted,omitempty"` // since the first export; such lines follow the header
	End     *frameEnd    `json:"end,omitempty"`
}

type frameHeader struct {
	Version  int       `json:"version"`
	Time     string    `json:"time"`
	Filtered bool      `json:"filtered"`
	Gaps     gapList   `json:"gaps,omitzero"`
	After    *eventRef `json:"after,omitempty"` // Last of the export that this one continues
}

type frameEnd struct {
	Events int64   `json:"events"`
	Gaps   gapList `json:"gaps,omitzero"` // only if deletions during the export have outdated those of the header

	// An export of whole streams has the fields for --after.
	Position string    `json:"position,omitempty"`
	Began    string    `json:"began,omitempty"` // the store's end when the first export began, for the deletions since
	Filter   string    `json:"filter,omitempty"`
	Last     *eventRef `json:"last,omitempty"` // the last event of this export or, if it has none, of an earlier one
}

// A streamRef names a stream. Like the line of an event it leaves out the default key, so that a script can rename the
// stream.
type streamRef struct {
	Stream string    `json:"stream"`
	Key    uuid.UUID `json:"key,omitzero"`
}

func newStreamRef(stream string, key uuid.UUID) streamRef {
	if key == route.HomeOf(stream) {
		key = uuid.Nil
	}
	return streamRef{stream, key}
}

func (r streamRef) key() uuid.UUID { return cmp.Or(r.Key, route.HomeOf(r.Stream)) }

func (r streamRef) streamID() client.StreamID {
	return client.StreamID{ID: r.Stream, PartitionKey: r.key()}
}

// An eventRef names an exported event.
type eventRef struct {
	streamRef
	ID uuid.UUID `json:"id"`
}

// deletedPerLine is how many deletions a line lists at most.
const deletedPerLine = 1000

// headerStart is how the header line begins.
const headerStart = `{"export":`

// writeHeader writes the header line, and the lines of the deletions. It writes the start before it checks the
// events, so that no interruption leaves a file that looks like that of an empty store.
func writeHeader(w io.Writer, h frameHeader, check func() (gapList, []deletedRef, error)) (gapList, error) {
	if _, err := io.WriteString(w, headerStart); err != nil {
		return gapList{}, err
	}
	gaps, deleted, err := check()
	if err != nil {
		return gaps, err
	}
	h.Time, h.Gaps = string(appendTime(nil, time.Now())), gaps
	header, err := json.Marshal(h)
	if err == nil {
		_, err = fmt.Fprintf(w, "%s}\n", header)
	}
	for some := range slices.Chunk(deleted, deletedPerLine) {
		if err == nil {
			err = encodeLine(w, frameLine{Deleted: some})
		}
	}
	return gaps, err
}

// parseFrameLine reads a line that is invalid as an event. If it is no frameLine either, that error stands.
func parseFrameLine(text []byte, invalid error) (l frameLine, err error) {
	var fields map[string]json.RawMessage
	if json.Unmarshal(text, &fields) != nil || len(fields) != 1 ||
		isAbsent(fields["export"]) && isAbsent(fields["end"]) && !bytes.HasPrefix(fields["deleted"], []byte("[")) {
		return l, invalid
	}
	if json.Unmarshal(text, &l) != nil {
		return l, fmt.Errorf("expected the header or end line as export has written it, got %.100s", text)
	}
	return l, nil
}

// A frameCheck follows the framed exports in a file. There may be several, with plain lines between them.
type frameCheck struct {
	required bool                  // plain lines are refused
	onFrame  func(frameLine) error // may be nil

	seen     bool  // the file has had a header
	header   int   // the line of the header whose end line is still to come, or 0
	filtered bool  // as that header says
	events   int64 // since that header
}

const exportAgain = "export or copy the file again"

// takeFrameLine checks a line that is no event.
func (f *frameCheck) takeFrameLine(l frameLine, line int) error {
	switch {
	case l.Export != nil && f.header > 0:
		return f.errTruncated()
	case l.Export != nil && l.Export.Version != wholeVersion && l.Export.Version != continuedVersion:
		return fmt.Errorf("the export has version %d, and this release reads versions %d and %d: import it with the "+
			"release that wrote it", l.Export.Version, wholeVersion, continuedVersion)
	case l.Export != nil:
		*f = frameCheck{required: f.required, onFrame: f.onFrame, seen: true, header: line, filtered: l.Export.Filtered}
	case f.header == 0:
		return errors.New("this line belongs to an export whose header line is missing, and events may be missing " +
			"too: import the whole file")
	case l.End == nil:
	case l.End.Events != f.events:
		return fmt.Errorf("the export that begins in line %d was written with %s, but has %d: %s; if a script "+
			"adds or removes events on purpose, export with --plain",
			f.header, wording.Plural(int(l.End.Events), "event"), f.events, exportAgain)
	default:
		f.header = 0
		f.filtered = false
	}
	if f.onFrame == nil {
		return nil
	}
	return f.onFrame(l)
}

// takeEvent counts the line of an event.
func (f *frameCheck) takeEvent() error {
	if f.required && f.header == 0 {
		return errors.New("no header line precedes this event, but --framed expects the whole output of export")
	}
	f.events++
	return nil
}

// finish checks the end of the file.
func (f *frameCheck) finish() error {
	switch {
	case f.header > 0:
		return f.errTruncated()
	case !f.seen && f.events == 0: // that is what an export leaves if it can't connect
		return errors.New("the input is empty: check whether the program that writes it has failed")
	}
	return nil
}

// explain returns the error for an invalid line. An export that was killed may end within a line, and the header of
// a file that was joined to it then continues that line.
func (f *frameCheck) explain(invalid error, text []byte, isLast bool) error {
	if f.header == 0 && bytes.IndexByte(text, 0) >= 0 {
		return textfile.ErrZeroByte
	}
	if f.header > 0 && !json.Valid(text) && (isLast || bytes.Contains(text, []byte(`{"export":{`))) {
		return f.errTruncated()
	}
	// If its lines end with carriage returns, the whole file is one line.
	if bytes.HasPrefix(text, []byte(headerStart)) && !json.Valid(text) && !bytes.ContainsRune(text, '\r') {
		return errors.New("the export is truncated within its header line: " + exportAgain)
	}
	return invalid
}

func (f *frameCheck) errTruncated() error {
	return fmt.Errorf("the export that begins in line %d is truncated after %s, since it has no end line: %s",
		f.header, wording.Plural(int(f.events), "event"), exportAgain)
}
