package commands_test

import (
	"strings"
	"testing"

	. "sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/event"
)

func TestFilter_Limits(t *testing.T) {
	h := newHarness(t, Builtin(), sessiontest.NewStore(), Options{})
	const read = "EPREAD 0 FROM 0 TAG t"
	for _, c := range []struct {
		part    string
		most    int
		refusal string
	}{
		{" PREFIX p", event.FilterPrefixesMax, "a filter may have 64 prefixes"},
		{" OR TAG t", event.FilterItemsMax - 1, "a filter may have 64 items"},
		{" TAG t", event.FilterTermsMax - 1, "a filter with TAG or OR may have 256 event names and tags"},
	} {
		h.WantBegin(read+strings.Repeat(c.part, c.most), "*")
		h.WantBegin(read+strings.Repeat(c.part, c.most+1), "-INVALIDARG "+c.refusal)
	}
}

func TestFilter_EachPrefixNeedsTheRight(t *testing.T) {
	h := guarded(t, Builtin(), sessiontest.UsersOf(t, "app # read=a-*,b-*"))
	h.WantBegin("AUTH app pw", "+OK")
	for _, read := range []string{"EPREAD 0 FROM 0 ", "EPSUB 0 FROM MAP 0=0 "} {
		h.WantBegin(read+"PREFIX a- PREFIX c-", "-NOPERM user app may not read c-*")
		h.WantBegin(read+"PREFIX c- PREFIX a-", "-NOPERM user app may not read c-*")
		h.WantBegin(read+"TAG x", "-NOPERM")
	}
	h.WantBegin("EPREAD 0 FROM 0 PREFIX a- PREFIX b- TAG x", "*")
}
