package tools

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/internal/base/wording"
	"sierradb/vfs"
)

// rowFileBytes is the size from which a file of rows ends with the next whole transaction.
const rowFileBytes = 32 << 20

// exportRows adds the events since the last run to the directory of --out.
func (c *exportCall) exportRows(ctx context.Context, reader *boundedReader) error {
	fs, err := vfs.OpenOS(c.out)
	if err != nil {
		return err
	}
	files, err := openRowFiles(fs, c.filter.String())
	if err != nil {
		return fmt.Errorf("%s: %w", c.out, err)
	}
	defer files.lock.Close()
	before := files.Files
	w := rowWriter{files: files, fileBytes: rowFileBytes, meter: c.meter, unused: c.filter.unused()}
	switch err := w.writeEvents(ctx, reader); {
	case errors.Is(err, client.ErrWrongPosition):
		return fmt.Errorf("%s has events that this store lacks, so it is another store or a restored one: check "+
			"--address, or export into a new directory (%w)", c.out, err)
	case err != nil:
		return fmt.Errorf("the export is not complete, and its next run continues behind the last file: %w", err)
	}
	if before == 0 { // in a later run, a filter may well match nothing
		c.warnOfUnused(w.unused, int64(w.rows), 0, c.filter.isSet())
	}
	if w.notJSON > 0 {
		c.warnf("the data of %s is not JSON, so a query finds no fields in it", wording.Plural(w.notJSON, "row"))
	}
	if c.json {
		return c.printJSON(map[string]int{"rows": w.rows, "files": files.Files - before})
	}
	c.printf("exported %s in %s", wording.Plural(w.rows, "row"), wording.Plural(files.Files-before, "new file"))
	return nil
}

// String returns the flags in one order, so that equal filters have equal texts.
func (f *filterFlags) String() string {
	var flags []string
	for name, values := range map[string][]string{"prefix": f.prefixes, "events": f.events, "tag": f.tags} {
		for _, value := range values {
			flags = append(flags, fmt.Sprintf("--%s %q", name, value))
		}
	}
	slices.Sort(flags)
	return cmp.Or(strings.Join(slices.Compact(flags), " "), "no filter")
}

// A rowWriter turns events into files of rows.
type rowWriter struct {
	files     *rowFiles
	fileBytes int
	meter     *meter
	unused    *unusedFilter

	rows, notJSON int
}

// writeEvents writes the events behind the checkpoint. No transaction is divided between files.
func (w *rowWriter) writeEvents(ctx context.Context, reader *boundedReader) error {
	var lines []byte
	var transaction uuid.UUID
	position := w.files.Position
	for e, err := range reader.events(ctx, cmp.Or(position, client.Start), func(passed string) { position = passed }) {
		if err != nil {
			return err
		}
		if len(lines) >= w.fileBytes && e.TransactionID != transaction {
			if err := w.files.add(lines, position); err != nil {
				return err
			}
			w.meter.add(int64(len(lines)))
			lines = lines[:0]
		}
		transaction, position = e.TransactionID, e.Position
		isReset := e.Name == "Reset" && strings.HasPrefix(e.Stream, "snapshot-")
		if !e.IsErased() && !isSnapshot(&e) && !isReset {
			w.unused.remove(&e)
			lines = w.appendRow(lines, &e)
		}
	}
	return w.files.add(lines, position)
}

func (w *rowWriter) appendRow(b []byte, e *client.Event) []byte {
	w.rows++
	b = appendString(append(b, `{"stream":`...), e.Stream)
	b = strconv.AppendUint(append(b, `,"version":`...), e.Version, 10)
	b = appendString(append(b, `,"name":`...), e.Name)
	b = append(appendTime(append(b, `,"time":"`...), e.Time), '"')
	b = appendUUID(append(b, `,"id":`...), e.ID)
	b = appendUUID(append(b, `,"transaction":`...), cmp.Or(e.TransactionID, e.ID))
	b = appendUUID(append(b, `,"key":`...), e.PartitionKey)
	b = append(b, `,"tags":[`...)
	for _, tag := range e.Tags {
		b = append(appendString(b, tag), ',')
	}
	b = append(bytes.TrimSuffix(b, []byte(",")), ']')
	if !e.Due.IsZero() {
		b = append(appendTime(append(b, `,"due":"`...), e.Due), '"')
	}
	b, isJSON := appendCompact(b, "data", e.Payload)
	if !isJSON {
		w.notJSON++
	}
	b, _ = appendCompact(b, "metadata", e.Metadata)
	return append(b, "}\n"...)
}

// appendCompact appends a field whose value is JSON without white space. Other text becomes a string.
func appendCompact(b []byte, name string, v []byte) (_ []byte, isJSON bool) {
	b = append(append(b, `,"`...), name...)
	if !utf8.Valid(v) {
		return append(base64.StdEncoding.AppendEncode(append(b, `_base64":"`...), v), '"'), false
	}
	b = append(b, `":`...)
	if len(v) == 0 {
		return append(b, "null"...), true
	}
	out := bytes.NewBuffer(b)
	if json.Compact(out, withoutLoneSurrogates(bytes.TrimPrefix(v, []byte("\ufeff")))) != nil {
		return appendString(b, string(v)), false
	}
	return out.Bytes(), true
}

// surrogates matches an escaped backslash, a surrogate pair, or half of one.
var surrogates = regexp.MustCompile(`\\\\|\\u(?i:d[89ab]\w\w\\ud[c-f]\w\w|d[89a-f]\w\w)`)

// withoutLoneSurrogates replaces what is left of an emoji that a program has cut in two. DuckDB would refuse the file.
func withoutLoneSurrogates(v []byte) []byte {
	if !bytes.Contains(v, []byte(`\ud`)) && !bytes.Contains(v, []byte(`\uD`)) {
		return v
	}
	return surrogates.ReplaceAllFunc(v, func(escape []byte) []byte {
		if len(escape) == len(`\ud800`) {
			return []byte(`\ufffd`)
		}
		return escape
	})
}
