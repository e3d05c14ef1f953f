package bulk

import (
	"testing"

	"sierradb/vfs"
)

// BenchmarkLoad loads a million events: what it costs besides the disk.
func BenchmarkLoad(b *testing.B) {
	const events = 1_000_000
	for b.Loop() {
		c, err := New(Options{Events: events})
		if err != nil {
			b.Fatal(err)
		}
		fs, err := vfs.OpenOS(b.TempDir())
		if err != nil {
			b.Fatal(err)
		}
		if err := c.Load(b.Context(), fs, nil); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(events*float64(b.N)/b.Elapsed().Seconds(), "events/s")
}
