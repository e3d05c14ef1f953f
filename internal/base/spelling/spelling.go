// Package spelling measures how similar two names are, for errors that suggest the name that was meant.
package spelling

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
