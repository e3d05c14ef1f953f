package tools

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core/inspect"
)

const (
	// sampledSegments is how many full segments stats reads in all, but at least one of each bucket.
	sampledSegments = 32
	categoriesShown = 10
)

type measuredCategory struct {
	Category string `json:"category"`
	Events   uint64 `json:"events"`
	Bytes    int64  `json:"bytes"`
}

// categorySums adds up the categories of all buckets.
type categorySums map[string]measuredCategory

func (sums categorySums) add(of inspect.Categories) {
	for name, size := range of.Sizes {
		sum := sums[name]
		sums[name] = measuredCategory{name, sum.Events + size.Events, sum.Bytes + size.Bytes}
	}
}

// largest returns the categories that are named, and the bytes of all.
func (sums categorySums) largest() (largest []measuredCategory, total int64) {
	sorted := slices.SortedFunc(maps.Values(sums), func(a, b measuredCategory) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), strings.Compare(a.Category, b.Category))
	})
	for _, c := range sorted {
		total += c.Bytes
	}
	return append([]measuredCategory{}, sorted[:min(len(sorted), categoriesShown)]...), total
}

func (c *statsCall) printCategories(r *measured) {
	if r.ContentBytes == 0 {
		return
	}
	how := ""
	if r.IsEstimate {
		how = ", estimated from a sample"
	}
	c.printf("the largest categories, of %s before compression%s:", bytesText(r.ContentBytes), how)
	for _, m := range r.Categories {
		c.printf("  %-12s %3d %%  %s (%s)", bytesText(m.Bytes), 100*m.Bytes/r.ContentBytes,
			appendPrintable(nil, []byte(cmp.Or(m.Category, "streams without a category"))), cmdline.Plural(m.Events, "event"))
	}
}
