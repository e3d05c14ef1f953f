package tools

import (
	"fmt"
	"strings"

	"sierradb/internal/base/wording"
	"sierradb/internal/recovery/inspect"
)

// holdings is what a node has of each bucket.
type holdings []inspect.Holding

// buckets returns those of which it has the same.
func (hs holdings) buckets(h inspect.Holding) []int {
	list := []int{}
	for b := range hs {
		if hs[b] == h {
			list = append(list, b)
		}
	}
	return list
}

// count says how many buckets were read: "8 buckets", or "3 of 8 buckets".
func (hs holdings) count() string {
	if without := len(hs.buckets(inspect.ReplicaAbsent)) + len(hs.buckets(inspect.ReplicaLost)); without > 0 {
		return fmt.Sprintf("%d of %s", len(hs)-without, wording.Plural(len(hs), "bucket"))
	}
	return wording.Plural(len(hs), "bucket")
}

// lines name the buckets that the node has no whole replica of. A lost replica counts as corruption, and is reported as
// such.
func (hs holdings) lines() (lines []string) {
	for h, format := range [...]string{
		inspect.ReplicaAbsent:   "this node has no replica of bucket %s",
		inspect.ReplicaFilling:  "the replica of bucket %s is still catching up",
		inspect.ReplicaOutdated: "the replica of bucket %s is from an earlier backup: the node has had none since",
	} {
		if list := hs.buckets(inspect.Holding(h)); format != "" && len(list) > 0 {
			lines = append(lines, fmt.Sprintf(format, numbersText(list)))
		}
	}
	return lines
}

// printHoldings prints these lines.
func (c *toolCall) printHoldings(hs holdings) {
	for _, line := range hs.lines() {
		c.printf("%s", line)
	}
}

// asJSON returns a word for each bucket.
func (hs holdings) asJSON() (words []string) {
	for _, h := range hs {
		words = append(words, h.String())
	}
	return words
}

// numbersText writes all of some numbers: "3, 4, 7".
func numbersText(numbers []int) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(numbers), "[]"), " ", ", ")
}
