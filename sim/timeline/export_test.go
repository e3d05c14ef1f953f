package timeline

import "testing"

// PageData is what a page hands to its script.
func PageData(t *testing.T, html string) *page { return data(t, html) }

// Lines counts the lines of a run's text form and the spans that are folded into
// them, and demands that no line goes back in time.
func Lines(t *testing.T, r *Run) (lines, folded int) {
	table := newTable(r)
	folded = table.folded
	for i, l := range table.lines {
		folded += l.folded
		if i > 0 && l.at < table.lines[i-1].at {
			t.Errorf("line %d goes back in time: %s", i, l.text)
		}
	}
	return len(table.lines), folded
}
