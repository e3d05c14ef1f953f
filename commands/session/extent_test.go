package session

import (
	"fmt"
	"strings"
	"testing"

	"sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/route"
)

// streamIn returns the id of a stream whose partition is so many behind that of the stream "a".
func streamIn(offset int) string {
	const partitions = 32
	want := (int(route.PartitionOf(route.HomeOf("a"), partitions)) + offset) % partitions
	for n := 0; ; n++ {
		if id := fmt.Sprint("s", n); int(route.PartitionOf(route.HomeOf(id), partitions)) == want {
			return id
		}
	}
}

// sentAtOnce returns how many requests of a pipeline the store gets before its first answer. The streams
// SAME_PARTITION, SAME_BUCKET and ELSEWHERE are named for how close they are to the stream "a". OTHER_KEY is in its
// bucket, too.
func sentAtOnce(t *testing.T, pipeline ...string) int {
	t.Helper()
	names := strings.NewReplacer("SAME_PARTITION", streamIn(0), "SAME_BUCKET", streamIn(4), "ELSEWHERE", streamIn(1),
		"OTHER_KEY", route.HomeOf(streamIn(4)).String())
	h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{Proto: 3})
	h.Input(sessiontest.Lines(names.Replace(strings.Join(pipeline, "\n"))))
	sent := len(h.Store.Pending)
	h.Settle()
	if len(h.Store.Started) != len(pipeline) {
		t.Errorf("%q has started %q, and got the replies %q", pipeline, h.Store.Started, h.Frames())
	}
	return sent
}

func TestExtent_WhichAppendsAffectARead(t *testing.T) {
	const get = "EGET 550e8400-e29b-41d4-a716-446655440000"
	appends := []string{ // each read is affected by the first ones
		"EAPPEND a Made",
		"EAPPEND {a}other Made",
		"ETAPPEND UNLESS UNCHECKED TAG t {SAME_PARTITION} SAME_PARTITION Made TAG t",
		"EAPPEND SAME_PARTITION Made",
		"EAPPEND SAME_BUCKET Made",
		"EAPPEND ELSEWHERE Made",
	}
	const key, partition, bucket, all = 3, 4, 5, 6
	f := func(read string, affecting int) {
		t.Helper()
		for i, write := range appends {
			want := 2
			if i < affecting {
				want = 1
			}
			if after, before := sentAtOnce(t, write, read), sentAtOnce(t, read, write); after != want || before != want {
				t.Errorf("%s: %d requests are sent after %s and %d before it, want %d", read, after, write, before, want)
			}
		}
	}
	f("ESVER a", key)
	f("ESCAN a - +", key)
	f("EREAD a FROM 0", key)
	f("EPSEQ {a}", partition)
	f("EPSCAN {a} - +", partition)
	f("EPREAD {a} FROM 1", partition)
	f(get+" PARTITION_KEY {a}", partition)
	f("EPREAD {a},{SAME_BUCKET} FROM LATEST", bucket)
	f("ESUB a", bucket)
	f("EPREAD * FROM 0", all)
	f("ESTREAMS", all)
	f(get, all)
}

func TestExtent_StreamIDUnderAnotherKey(t *testing.T) {
	f := func(want int, pipeline ...string) {
		t.Helper()
		if sent := sentAtOnce(t, pipeline...); sent != want {
			t.Errorf("%d of %q are sent, want %d", sent, pipeline, want)
		}
	}
	f(1, "EAPPEND a Made PARTITION_KEY OTHER_KEY", "ESVER a")
	f(1, "EMAPPEND OTHER_KEY b Made a Made", "ESVER a")
	f(2, "EMAPPEND OTHER_KEY b Made b Made", "ESVER a")
	f(2, "EAPPEND a Made PARTITION_KEY OTHER_KEY", "ESVER a PARTITION_KEY {a}")

	// An append without a key would else begin a second stream with the id.
	f(2, "EAPPEND a Made PARTITION_KEY OTHER_KEY", "ESVER SAME_PARTITION", "EAPPEND a Made")
	f(1, "EAPPEND a Made PARTITION_KEY OTHER_KEY", "EAPPEND a Made", "EAPPEND SAME_BUCKET Made PARTITION_KEY OTHER_KEY")
	f(1, "EMAPPEND OTHER_KEY b Made a Made", "EAPPEND a Made")
	f(2, "EMAPPEND OTHER_KEY b Made c Made", "EAPPEND a Made")
	f(2, "EMAPPEND {a} a Made {a}b Made", "EAPPEND a Made")
}

func TestExtent_AppendsOfABucketStayInOrder(t *testing.T) {
	pipeline := []string{"ESVER a", "EAPPEND a Made", "EAPPEND SAME_BUCKET Made", "EAPPEND ELSEWHERE Made"}
	if sent := sentAtOnce(t, pipeline...); sent != 2 {
		t.Errorf("%d requests are sent, want the read and the append to another bucket", sent)
	}
}
