package tools

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"sierradb/cmd/sierradb/internal/textfile"
	"sierradb/internal/base/wording"
)

// A framed export begins with a header line and ends with a line that counts its events, so that an import can tell
// whether the file is complete. The header lists the streams with gaps, so that even the import of a pipe can stop
// before it appends.

// frameVersion is that of the header that export writes, and the only one that import reads.
const frameVersion = 1

// A frameLine is the first or the last line of a framed export. It has one of the two fields.
type frameLine struct {
	Export *frameHeader `json:"export,omitempty"`
	End    *frameEnd    `json:"end,omitempty"`
}

type frameHeader struct {
	Version  int     `json:"version"`
	Time     string  `json:"time"`
	Filtered bool    `json:"filtered"`
	Gaps     gapList `json:"gaps,omitzero"`
}

type frameEnd struct {
	Events int64   `json:"events"`
	Gaps   gapList `json:"gaps,omitzero"` // only if deletions during the export have outdated those of the header
}

// headerStart is how the header line begins.
const headerStart = `{"export":`

// writeHeader writes the header line. It writes the start before it looks for gaps, so that no interruption leaves a
// file that looks like that of an empty store.
func writeHeader(w io.Writer, filtered bool, findGaps func() (gapList, error)) (gapList, error) {
	if _, err := io.WriteString(w, headerStart); err != nil {
		return gapList{}, err
	}
	gaps, err := findGaps()
	if err != nil {
		return gaps, err
	}
	header, err := json.Marshal(frameHeader{frameVersion, string(appendTime(nil, time.Now())), filtered, gaps})
	if err == nil {
		_, err = fmt.Fprintf(w, "%s}\n", header)
	}
	return gaps, err
}

func (l frameLine) gaps() gapList {
	if l.Export != nil {
		return l.Export.Gaps
	}
	return l.End.Gaps
}

// parseFrameLine reads a line that is invalid as an event. If it is no header or end line either, that error stands.
func parseFrameLine(text []byte, invalid error) (l frameLine, err error) {
	var fields map[string]json.RawMessage
	if json.Unmarshal(text, &fields) != nil || len(fields) != 1 || isAbsent(fields["export"]) && isAbsent(fields["end"]) {
		return l, invalid
	}
	if json.Unmarshal(text, &l) != nil {
		return l, fmt.Errorf("expected the header or end line as export has written it, got %.100s", text)
	}
	return l, nil
}

// A frameCheck follows the framed exports in a file. There may be several, with plain lines between them.
type frameCheck struct {
	required bool                // plain lines are refused
	onGaps   func(gapList) error // may be nil

	seen     bool  // the file has had a header
	header   int   // the line of the header whose end line is still to come, or 0
	filtered bool  // as that header says
	events   int64 // since that header
}

const exportAgain = "export or copy the file again"

// takeFrameLine checks a header or an end line.
func (f *frameCheck) takeFrameLine(l frameLine, line int) error {
	switch {
	case l.Export != nil && f.header > 0:
		return f.errTruncated()
	case l.Export != nil && l.Export.Version != frameVersion:
		return fmt.Errorf("the export has version %d, and this release reads version %d: import it with the release "+
			"that wrote it", l.Export.Version, frameVersion)
	case l.Export != nil:
		*f = frameCheck{required: f.required, onGaps: f.onGaps, seen: true, header: line, filtered: l.Export.Filtered}
	case f.header == 0:
		return errors.New("an export ends here, but its header line is missing, and events may be missing too: " +
			"import the whole file")
	case l.End.Events != f.events:
		return fmt.Errorf("the export that begins in line %d was written with %s, but has %d: %s; if a script "+
			"adds or removes events on purpose, export with --plain",
			f.header, wording.Plural(int(l.End.Events), "event"), f.events, exportAgain)
	default:
		f.header = 0
		f.filtered = false
	}
	if f.onGaps == nil {
		return nil
	}
	return f.onGaps(l.gaps())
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
	if string(text) == headerStart || bytes.HasPrefix(text, []byte(headerStart+headerStart)) {
		return errors.New("the export is truncated within its header line: " + exportAgain)
	}
	return invalid
}

func (f *frameCheck) errTruncated() error {
	return fmt.Errorf("the export that begins in line %d is truncated after %s, since it has no end line: %s",
		f.header, wording.Plural(int(f.events), "event"), exportAgain)
}
