package commands

import (
	"strconv"
	"strings"

	"sierradb/commands/internal/clienttext"
	"sierradb/core/event"
	"sierradb/internal/base/guard"
	"sierradb/internal/base/split"
)

// The field next of ESTREAMS with DELETED is the listing's position, followed by the numbers of its cursor, each after
// a dot. No position contains a dot.

// parseDeleted reads a position, or the field next of an earlier page.
func parseDeleted(call *Call, text []byte, l *event.DeletedListing) (err error) {
	info, numbers := call.Info(), l.At.Numbers()
	parts := strings.SplitN(string(text), ".", 1+len(numbers))
	l.Since, err = split.ParsePosition([]byte(parts[0]), info.Cluster, info.Buckets, call.Partitions())
	isOfOtherStore := l.Since.Cluster != 0 && l.Since.Cluster != info.Cluster
	for i := 1; i < len(parts) && err == nil; i++ {
		*numbers[i-1], err = strconv.ParseUint(parts[i], 10, 63)
	}
	if !isOfOtherStore && (err != nil || len(parts) != 1 && len(parts) != 1+len(numbers)) {
		return Errorf(InvalidArg, "DELETED needs a position, or the field next of the last page, got %s",
			clienttext.Quote(text))
	}
	return guard.CheckDeletedListing(l, info.Cluster, info.Buckets)
}

// nextPageText returns the field next of a page.
func nextPageText(l *event.DeletedListing) string {
	text := l.Since.Append(nil)
	for _, n := range l.Next.Numbers() {
		text = strconv.AppendUint(append(text, '.'), *n, 10)
	}
	return string(text)
}

// nextPageMax returns the most bytes that the field next takes in a reply.
func nextPageMax(l *event.DeletedListing) int {
	const frame, number = len("+next\r\n$999999\r\n\r\n"), len(".9223372036854775807")
	return frame + len(l.Since.String()) + number*len(l.Next.Numbers())
}
