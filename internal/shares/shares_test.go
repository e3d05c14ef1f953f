package shares_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"sierradb/core/segment"
	"sierradb/internal/shares"
)

// part writes a divisor as the manual does.
func part(divisor int) string {
	words := map[int]string{3: "a third", 4: "a quarter", 8: "an eighth", 12: "a twelfth", 16: "a sixteenth"}
	if word, ok := words[divisor]; ok {
		return word
	}
	return fmt.Sprintf("1/%d", divisor)
}

// size writes bytes as the manual does.
func size(bytes int) string {
	if bytes < 1<<20 {
		return fmt.Sprintf("%d KiB", bytes>>10)
	}
	return fmt.Sprintf("%d MiB", bytes>>20)
}

func TestShares_MatchManual(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Join(strings.Fields(string(page)), " ")
	want := func(format string, args ...any) {
		t.Helper()
		if phrase := fmt.Sprintf(format, args...); !strings.Contains(text, phrase) {
			t.Errorf("limits.md does not say %q", phrase)
		}
	}
	const (
		memory  = shares.MemoryMin
		program = shares.ProgramBytes + segment.OutlinesBytes
		trims   = shares.Deletions * shares.ErasureReserve / (shares.ErasureReserve - 1)
	)

	// The table of limits.
	want("its minimum of %s", size(memory))
	want("%s of `limits.memory` at %s each", part(shares.Connections), size(shares.ConnectionBytes))
	want("%s of `limits.memory` for all buckets", part(shares.Queues*shares.QueueCopies))
	want("| subscriptions of all connections | %s of", part(shares.Subscriptions))
	want("| trimmed streams | %s of", part(trims))
	want("together with trimmed streams, %s of", part(shares.Deletions))
	want("[memory budget](#memory), at least %s", size(shares.BudgetMin))

	// The table of shares.
	want("| %s | the program, including %s", size(program), size(segment.OutlinesBytes))
	want("| up to %s | connections", part(shares.Connections))
	want("| up to %s | appends", part(shares.Queues))
	want("| up to %s | subscriptions", part(shares.Subscriptions))
	want("| %s, and at least %s for each bucket | the cache", part(shares.Feeds), size(shares.FeedBytesMin))
	want("| up to %s | events that subscriptions and pages have fetched", part(shares.Fetched))
	want("| up to %s, and at least twice %s for each bucket | index entries",
		part(shares.IndexTables/2), size(shares.IndexTableBytesMin))
	want("| %s, or up to %s while workers hold many events |", part(shares.Groups), part(shares.Groups/2))
	want("| up to %s | [deletions]", part(shares.Deletions))
	want("| with `backup.to`, %s, and at most %s |", part(shares.Archive), size(shares.ArchiveMax))
	want("| in a cluster, %s, and at most %s |", part(shares.PeerMessages), size(shares.PeerMessagesMax))
	want("| the rest, at least %s |", size(shares.BudgetMin))

	sum := program + shares.BudgetMin
	for _, share := range []int{shares.Connections, shares.Queues, shares.Subscriptions, shares.Feeds, shares.Fetched,
		shares.IndexTables / 2, shares.Groups, shares.Deletions} {
		sum += memory / share
	}
	want("At %s they add up to %s, or to %s with", size(memory), size(sum), size(sum+memory/shares.Groups))
	want("The archive adds %s to that, and a cluster %s", size(memory/shares.Archive),
		size(int(shares.PeerMessageBytes(memory))))

	// The tables of consumer groups and of deletions.
	want("| %s | Groups without active workers stop", part(shares.Groups*2))
	want("| %s | Each group reads ahead only", part(shares.Groups))
	want("| %s | Events that are delayed", part(shares.Groups/2))
	want("| %s | Only streams that were trimmed before", part(trims))
	want("| %s | `EERASE` answers", part(shares.Deletions))
}
