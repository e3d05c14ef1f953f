package tools

import (
	"fmt"
	"testing"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core"
	"sierradb/core/event"
	"sierradb/internal/recovery/inspect"
	"sierradb/node"
	"sierradb/vfs"
)

func TestStats_Categories(t *testing.T) {
	t.Chdir(t.TempDir())
	db, err := node.Open("data", node.Options{Buckets: 1, SegmentSize: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	const photos = 14 // three fill a segment
	for i := range photos {
		for _, ev := range []event.NewEvent{
			{Stream: "order-1", Name: "Paid"}, {Stream: fmt.Sprint("photo-", i), Name: "Made", Payload: make([]byte, 300<<10)},
		} {
			if _, err := db.Append(t.Context(), event.Transaction{Events: []event.NewEvent{ev}}); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	wantRun(t, "stats --dir data", cmdline.ExitOK, "before compression:\n  4.1 MiB       99 %  photo- (14 events)\n")
	wantRun(t, "stats --dir data --json", cmdline.ExitOK, `{"category":"order-","events":14,"bytes":154}]`)

	fs, err := vfs.OpenOS("data")
	if err != nil {
		t.Fatal(err)
	}
	id, _, err := core.ReadIdentity(fs)
	if err != nil {
		t.Fatal(err)
	}
	sample, err := inspect.MeasureCategories(fs, id, 0, 2)
	if err != nil || !sample.IsEstimate || sample.IsCorrupt || sample.Sizes["photo-"].Events != photos {
		t.Errorf("a sample gives %+v with the photos %+v, %v", sample, sample.Sizes["photo-"], err)
	}
}

func TestStats_CategoriesTakeBoundedMemory(t *testing.T) {
	var all inspect.Categories
	const entities = 70_000
	all.Merge(&inspect.Categories{Sizes: map[string]*inspect.CategorySize{"photo-": {Bytes: 100}}})
	for i := range entities {
		all.Merge(&inspect.Categories{Sizes: map[string]*inspect.CategorySize{fmt.Sprint(i, "-"): {Bytes: 1}}})
	}
	if len(all.Sizes) >= entities || !all.IsEstimate || all.Sizes["photo-"] == nil {
		t.Errorf("%d categories are kept, and the largest is %v", len(all.Sizes), all.Sizes["photo-"])
	}
}
