package shares_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"sierradb/internal/base/shares"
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
	var text string
	for _, name := range []string{"reference/limits.md", "internals/memory.md"} {
		page, err := os.ReadFile("../../../docs/" + name)
		if err != nil {
			t.Fatal(err)
		}
		text += strings.Join(strings.Fields(string(page)), " ")
	}
	want := func(format string, args ...any) {
		t.Helper()
		if phrase := fmt.Sprintf(format, args...); !strings.Contains(text, phrase) {
			t.Errorf("neither limits.md nor memory.md says %q", phrase)
		}
	}
	const (
		memory = shares.MemoryMin
		trims  = shares.Deletions * shares.ErasureReserve / (shares.ErasureReserve - 1)
	)

	// The table of limits.
	want("its minimum of %s", size(memory))
	want("%s of `limits.memory` at %s each", part(shares.Connections), size(shares.ConnectionBytes))
	want("%s of `limits.memory` for all buckets", part(shares.Queues*shares.QueueCopies))
	want("| subscriptions of all connections | %s of", part(shares.Subscriptions))
	want("| trimmed streams that can't move to the disk | %s of", part(trims))
	want("together with trimmed streams, %s of", part(shares.Deletions))
	want("[memory budget](#memory), at least %s of `limits.memory` (%s)", part(shares.Budget), size(memory/shares.Budget))

	// The fixed parts, and the pool.
	d := shares.Needs{Memory: memory, Buckets: 4}.Divide()
	archived := shares.Needs{Memory: memory, Buckets: 4, HasArchive: true}.Divide()
	want("| %s | %d | the program", size(shares.ProgramBytes), d.Program>>20)
	want("| %s | %d | garbage", part(shares.Garbage), d.Garbage>>20)
	want("| %s | %d | the least **memory budget**", part(shares.Budget), d.Budget>>20)
	want("| %s, and at least twice %s for each bucket | %d | index entries",
		part(shares.IndexTables/2), size(shares.IndexTableBytesMin), d.Tables>>20)
	want("| %s, and at least %s for each bucket | %d | the first appends",
		part(shares.QueuesFixed), size(shares.QueueCopies*shares.QueueBytesMin), 4*d.Queue>>20)
	want("| %s | %d | the least size of the cache", part(shares.Cache), d.Cache>>20)
	want("| %s, and at least %s for each bucket | %d | the cache",
		part(shares.Feeds), size(shares.FeedBytesMin), d.Feeds>>20)
	want("| %s, and at most %s | %d | messages",
		part(shares.PeerMessages), size(shares.PeerMessagesMax), d.PeerMessages>>20)
	want("| %d | the first %d connections", d.Connections>>20, shares.ConnectionsFixed)
	want("| with `backup.to`, %s, and at most %s | %d |",
		part(shares.Archive), size(shares.ArchiveMax), archived.Archive>>20)
	want("| the rest | %d, or %d with", d.Pool>>20, archived.Pool>>20)
	fitting := func(needs shares.Needs) int {
		for needs.Divide().Limit == memory {
			needs.Buckets++
		}
		return needs.Buckets - 1
	}
	want("above %d buckets, or above %d with", fitting(shares.Needs{Buckets: 1}),
		fitting(shares.Needs{Buckets: 1, HasArchive: true}))
	want("the pool has %d MiB, or %d MiB with an archive", d.Pool>>20, archived.Pool>>20)
	want("enough for %d buckets, or for %d with", fitting(shares.Needs{Buckets: 1}),
		fitting(shares.Needs{Buckets: 1, HasArchive: true}))
	want("| %s each, and %s for deletions |",
		part(min(shares.Connections, shares.Subscriptions, shares.Groups/2)), part(shares.Deletions))
	want("| appends that wait for the disk | %s |", part(shares.Queues))
	want("from other nodes take up to %s of", part(shares.Fetched))
	want("larger than %s of `limits.memory`", part(shares.Budget/2*(1+shares.QueueCopies)))

	// The tables of consumer groups and of deletions.
	want("| %s | A group without active workers reads ahead only", part(shares.Groups*2))
	want("| %s | That limit of 16 applies to all groups", part(shares.Groups))
	want("| %s | Events that are delayed", part(shares.Groups/2))
	want("| %s | Only streams that already have an entry in memory", part(trims))
	want("| %s | `EERASE` answers", part(shares.Deletions))
}
