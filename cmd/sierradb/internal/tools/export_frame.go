package tools

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"sierradb/cmd/sierradb/internal/cmdline"
)

// A framed export begins with a header line and ends with a line that counts its events, so that an import can tell
// whether the file is complete.

// frameVersion is that of the header that export writes, and the only one that import reads.
const frameVersion = 1

// A frameLine is the first or the last line of a framed export. It has one of the two fields.
type frameLine struct {
	Export *frameHeader `json:"export,omitempty"`
	End    *frameEnd    `json:"end,omitempty"`
}

type frameHeader struct {
	Version  int    `json:"version"`
	Time     string `json:"time"`
	Filtered bool   `json:"filtered"`
}

type frameEnd struct {
	Events int64 `json:"events"`
}

func headerLine(began time.Time, filtered bool) frameLine {
	return frameLine{Export: &frameHeader{frameVersion, string(appendTime(nil, began)), filtered}}
}

func endLine(events int64) frameLine { return frameLine{End: &frameEnd{events}} }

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
	required bool  // plain lines are refused
	seen     bool  // the file has had a header
	header   int   // the line of the header whose end line is still to come, or 0
	filtered bool  // as that header says
	events   int64 // since that header
}

const (
	exportAgain = "export or copy the file again"
	useFramed   = "--framed expects the output of 'sierradb export --framed'"
)

// takeFrameLine checks a header or an end line.
func (f *frameCheck) takeFrameLine(l frameLine, line int) error {
	switch {
	case l.Export != nil && f.header > 0:
		return f.errTruncated()
	case l.Export != nil && l.Export.Version != frameVersion:
		return fmt.Errorf("the export has version %d, and this release reads version %d: import it with the release "+
			"that wrote it", l.Export.Version, frameVersion)
	case l.Export != nil:
		*f = frameCheck{required: f.required, seen: true, header: line, filtered: l.Export.Filtered}
	case f.header == 0:
		return errors.New("an export ends here, but its header line is missing, and events may be missing too: " +
			"import the whole file")
	case l.End.Events != f.events:
		return fmt.Errorf("the export that begins in line %d was written with %s, but has %d: %s; if you have "+
			"edited it on purpose, remove its header and end lines",
			f.header, cmdline.Plural(int(l.End.Events), "event"), f.events, exportAgain)
	default:
		f.header = 0
		f.filtered = false
	}
	return nil
}

// takeEvent counts the line of an event.
func (f *frameCheck) takeEvent() error {
	if f.required && f.header == 0 {
		return errors.New("no header line precedes this event, but " + useFramed)
	}
	f.events++
	return nil
}

// finish checks the end of the file.
func (f *frameCheck) finish() error {
	switch {
	case f.header > 0:
		return f.errTruncated()
	case f.required && !f.seen:
		return errors.New("the input is empty, but " + useFramed + ": check whether the export has failed")
	}
	return nil
}

// explain returns the error for an invalid line. An export that was killed may end within a line, and the header of
// a file that was joined to it then continues that line.
func (f *frameCheck) explain(invalid error, text []byte, isLast bool) error {
	if f.header > 0 && !json.Valid(text) && (isLast || bytes.Contains(text, []byte(`{"export":{`))) {
		return f.errTruncated()
	}
	return invalid
}

func (f *frameCheck) errTruncated() error {
	return fmt.Errorf("the export that begins in line %d is truncated after %s, since it has no end line: %s",
		f.header, cmdline.Plural(int(f.events), "event"), exportAgain)
}
