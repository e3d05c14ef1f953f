package session

import (
	"slices"
	"strings"

	"sierradb/commands"
	"sierradb/commands/internal/clienttext"
	"sierradb/commands/internal/link"
	"sierradb/internal/base/spelling"
)

// unknown returns the error for an unknown command. It has the wording of Redis, which client
// libraries look for, and says what to use instead.
func unknown(set *commands.Set, words [][]byte) *commands.Error {
	name := words[0]
	if len(name) > clienttext.QuoteMax {
		name = name[:clienttext.QuoteMax]
	}
	text := "unknown command '" + string(name) + "', with args beginning with: "
	for _, w := range words[1:] {
		if len(text) > 3*clienttext.QuoteMax {
			break
		}
		if len(w) > clienttext.QuoteMax {
			w = w[:clienttext.QuoteMax]
		}
		text += "'" + string(w) + "' "
	}
	hint := habitOf(name)
	if near := nearest(set, words[0]); hint == "" && near != "" {
		hint = "did you mean " + near + "?"
	}
	if hint == "" {
		return &commands.Error{Code: commands.Err, Text: text}
	}
	if len(words) > 1 {
		text = strings.TrimSuffix(text, " ")
	}
	return &commands.Error{Code: commands.Err, Text: text + "; " + hint}
}

// editsMax is the largest edit distance of a suggestion, which must also be less than half the
// name's length: SET does not mean EGET.
const editsMax = 2

// nearest returns the most similar name in the set, the first of several, or "" if none is
// similar enough.
func nearest(set *commands.Set, name []byte) string {
	if len(name) > link.NameMax+editsMax {
		return ""
	}
	upper := slices.Clone(name)
	for i, c := range upper {
		upper[i] = clienttext.UpperCase(c)
	}
	best := ""
	fewest := editsMax + 1
	typed := string(upper)
	for _, m := range set.All() {
		known := m.Spec.Name
		if n := spelling.EditDistance(typed, known, 2); n < fewest && 2*n < len(name) {
			best, fewest = known, n
		}
	}
	return best
}
