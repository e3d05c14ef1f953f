package console

import (
	"cmp"
	"context"
	"slices"
	"unicode/utf8"

	"github.com/google/uuid"

	"sierradb/core/route"
)

const (
	categoriesMax = 20
	// countedMax is how many streams of a category are counted. The list skips the others.
	countedMax = 100
	// listingsMax is how many times a list asks for streams. Ids without a category can't be skipped.
	listingsMax = 2 * categoriesMax
)

// A category is the streams whose ids are the same up to the first dash, or up to the end of a key in braces.
type category struct {
	Prefix  string // "" for the streams without a category
	Streams int    // at most countedMax+1
}

func (c category) HasMore() bool { return c.Streams > countedMax }

// categoryOf returns the prefix of a stream's category, or "". A dash within a UUID ends none.
func categoryOf(id string) string {
	prefix := route.CategoryOf(id)
	const firstGroup, length = len("01234567-"), 36
	from := len(prefix) - firstGroup
	if from >= 0 && from+length <= len(id) && uuid.Validate(id[from:from+length]) == nil {
		return ""
	}
	return prefix
}

// afterHex sorts behind all ids that begin with a hexadecimal digit.
const afterHex = "f" + string(utf8.MaxRune)

// categoryList has the first categories among the streams that its user may read.
type categoryList struct {
	part
	Rows []category
	Cut  string // the link to the streams that the list has left out, or ""
}

func (l *categoryList) load(ctx context.Context, v *visit) (bool, error) {
	var rows []category
	var after stream
	cut := ""
	cutHere := func() { cut = cmp.Or(cut, link("streams", "after", after.ID, "key", after.PartitionKey)) }
	finish := func(isCut bool) (bool, error) {
		slices.SortStableFunc(rows, func(a, b category) int { return oneIf(a.Prefix == "") - oneIf(b.Prefix == "") })
		if isCut {
			cutHere()
		}
		l.Rows, l.Cut = rows, cut
		return true, nil
	}
	for listing := range listingsMax {
		list, err := v.streams(ctx, "", after, countedMax+1)
		if err != nil {
			return false, err
		}
		at := 0
		for _, s := range list {
			prefix := categoryOf(s.Stream.ID)
			at = slices.IndexFunc(rows, func(c category) bool { return c.Prefix == prefix })
			if at < 0 && len(rows) == categoriesMax {
				return finish(true)
			}
			if at < 0 {
				at = len(rows)
				rows = append(rows, category{Prefix: prefix})
			}
			rows[at].Streams = min(rows[at].Streams+1, countedMax+1)
			after = s.Stream
		}
		if len(list) <= countedMax {
			return finish(false)
		}
		end := rows[at].Prefix + string(utf8.MaxRune)
		if rows[at].Prefix != "" && rows[at].HasMore() && len(end) <= nameMax && end > after.ID {
			after = stream{end, uuid.Max}
		}
		if listing >= listingsMax/2 && uuid.Validate(after.ID) == nil && after.ID < afterHex {
			cutHere() // thousands of bare UUIDs must not hide all categories that sort behind them
			after = stream{afterHex, uuid.Max}
		}
		if v.spent() {
			break
		}
	}
	return finish(true)
}
