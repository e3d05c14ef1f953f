package commands

import (
	"slices"
	"strings"
)

// unknown returns the error for an unknown command. It has the wording of Redis, which client
// libraries look for, and says what to use instead.
func (s *Set) unknown(words [][]byte) *Error {
	name := words[0]
	if len(name) > quoteMax {
		name = name[:quoteMax]
	}
	text := "unknown command '" + string(name) + "', with args beginning with: "
	for _, w := range words[1:] {
		if len(text) > 3*quoteMax {
			break
		}
		if len(w) > quoteMax {
			w = w[:quoteMax]
		}
		text += "'" + string(w) + "' "
	}
	hint := habitOf(name)
	if near := s.nearest(words[0]); hint == "" && near != "" {
		hint = "did you mean " + near + "?"
	}
	if hint == "" {
		return &Error{Err, text}
	}
	if len(words) > 1 {
		text = strings.TrimSuffix(text, " ")
	}
	return &Error{Err, text + "; " + hint}
}

// editsMax is the largest edit distance of a suggestion, which must also be less than half the
// name's length: SET does not mean EGET.
const editsMax = 2

// nearest returns the most similar name in the set, the first of several, or "" if none is
// similar enough.
func (s *Set) nearest(name []byte) string {
	if len(name) > nameMax+editsMax {
		return ""
	}
	upper := slices.Clone(name)
	for i, c := range upper {
		upper[i] = upperCase(c)
	}
	best := ""
	fewest := editsMax + 1
	typed := string(upper)
	for i := range s.modules {
		known := s.modules[i].Spec.Name
		if n := EditDistance(typed, known, 2); n < fewest && 2*n < len(name) {
			best, fewest = known, n
		}
	}
	return best
}

// EditDistance is the number of letters to insert, delete or replace in order to turn a into b. Exchanging two
// neighbours counts as much as swap says: with 1 the result is the optimal string alignment distance, with 2 that of
// Levenshtein. Very long names count as completely different.
func EditDistance(a, b string, swap int) int {
	if len(a) > 256 || len(b) > 256 {
		return len(a) + len(b)
	}
	// The last three rows of the table: the one being filled and the two above it.
	before := make([]int, len(b)+1)
	above := make([]int, len(b)+1)
	row := make([]int, len(b)+1)
	for j := range above {
		above[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(above[j]+1, row[j-1]+1, above[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+swap)
			}
		}
		before, above, row = above, row, before
	}
	return above[len(b)]
}
