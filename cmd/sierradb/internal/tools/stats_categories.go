package tools

import (
	"cmp"

	"sierradb/internal/base/wording"
	"sierradb/internal/recovery/inspect"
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

func (r *measured) setCategories(all *inspect.Categories) {
	r.ContentBytes, r.IsEstimate = all.Bytes, all.IsEstimate
	r.Categories = []measuredCategory{}
	names := all.Names()
	for _, name := range names[:min(len(names), categoriesShown)] {
		r.Categories = append(r.Categories, measuredCategory{name, all.Sizes[name].Events, all.Sizes[name].Bytes})
	}
}

func (c *statsCall) printCategories(r *measured) {
	if r.ContentBytes == 0 {
		return
	}
	how := ""
	if r.IsEstimate {
		how = ", estimated"
	}
	c.printf("the largest categories, of %s before compression%s:", wording.Size(r.ContentBytes), how)
	for _, m := range r.Categories {
		c.printf("  %-12s %3d %%  %s (%s)", wording.Size(m.Bytes), 100*m.Bytes/r.ContentBytes,
			appendPrintable(nil, []byte(cmp.Or(m.Category, "streams without a category"))), wording.Plural(m.Events, "event"))
	}
}
