package archive

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"sierradb/core/status"
	"sierradb/internal/base/codec"
)

// A node of another version may know fewer or more warnings, and other conditions. A reader keeps those that it knows,
// and finds the fields behind them.
func TestDecode_HealthOfOtherVersions(t *testing.T) {
	kinds := status.ArchiveWarnings()
	for _, sent := range slices.Concat(status.ArchiveConditions(), []status.ArchiveCondition{"of a later version"}) {
		for count := range len(kinds) + 3 {
			w := codec.Writer(nil)
			codec.Texts(w, new(string(sent)), new("flaw"))
			want := make(warnings)
			for i := range w.Length(count, 1) {
				cause := fmt.Sprint("cause ", i)
				codec.Texts(w, &cause)
				if i < len(kinds) {
					want[kinds[i]] = cause
				}
			}
			codec.Texts(w, new("next"))

			r := codec.Reader(w.Out)
			var condition status.ArchiveCondition
			var flaw, next string
			var got warnings
			healthLayout(r, &condition, &flaw, &got)
			codec.Texts(r, &next)
			known := sent
			if !slices.Contains(status.ArchiveConditions(), sent) {
				known = ""
			}
			if r.Bad || condition != known || flaw != "flaw" || next != "next" || !maps.Equal(got, want) {
				t.Errorf("%q with %d warnings is read as %q, %q, %v and %q", sent, count, condition, flaw, got, next)
			}
		}
	}
}
