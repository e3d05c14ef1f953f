package tools

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
)

// bucketOf returns a bucket of ECLUSTER STATE, with a trusted clock and one replica unless the fields say otherwise.
func bucketOf(fields ...any) client.Value {
	if !slices.Contains(fields, "clock") {
		fields = append(fields, "clock", "ok")
	}
	if !slices.Contains(fields, "replicas") {
		fields = append(fields, "replicas", listOf(mapOf("state", "ok", "entries_behind", 0)))
	}
	return mapOf(fields...)
}

func TestStatus_Verdict(t *testing.T) {
	f := func(c *statusCall, state client.Value, want string) {
		t.Helper()
		got := c.verdict(state, "digest")
		if !strings.HasPrefix(got, "verdict: "+want) || strings.Contains(got, "healthy") != (want == "healthy") {
			t.Errorf("with --wait %v: %q, want %q", c.wait, got, want)
		}
	}
	bucket := func(fields ...any) client.Value { return mapOf("settled", 1, "buckets", listOf(bucketOf(fields...))) }
	plain, waiting := new(statusCall), &statusCall{wait: time.Minute}
	for _, c := range []*statusCall{plain, waiting} {
		f(c, bucket("state", "ok"), "healthy")
		f(c, bucket("state", "full"), "degraded: the cluster is partly down; 1 of 1 buckets out of service")
		f(c, bucket("state", "unavailable"), "degraded: the cluster is down; 1 of 1 buckets out of service")
		f(c, bucket("state", "ok", "clock", "jumped"), "degraded: 1 of 1 buckets without a trusted clock")
		f(c, bucket("state", "ok", "replicas", listOf(mapOf("state", "mending"))), "degraded: 1 of 1 buckets with a")
		f(c, mapOf("nodes", listOf(mapOf("state", "up"), mapOf("state", "lost"))), "degraded: 1 of 2 nodes down")
		node := func(fields ...any) client.Value {
			return mapOf("nodes", listOf(mapOf("state", "lost"), mapOf(append(fields, "state", "up")...)))
		}
		const down = "degraded: 1 of 2 nodes down or unreachable: node 0; 1 of 2 nodes "
		f(c, node("appends_wait_ms", 7000), down+"with clients that wait")
		f(c, node("holes", 1), down+"with corruption")
		f(c, node("certificate_rejected", 1), down+"with a rejected certificate")
		f(c, node("copy_at", "10.0.0.1"), down+"in contact with another copy")
		f(c, node("other_store_at", "10.0.0.1"), down+"called by the members of another store")
		well := mapOf("state", "up", "copy_at", nil, "certificate_rejected", nil)
		f(c, mapOf("settled", 1, "nodes", listOf(well)), "healthy")
		f(c, bucket("state", "ok", "replicas", listOf(mapOf("state", "ok", "behind_ms", 20000))),
			"degraded: 1 of 1 buckets with a replica that is far behind")
		f(c, mapOf("stalled", listOf(mapOf())), "degraded: work is stalled")
		f(c, mapOf("backup", mapOf("error", "denied")), "degraded: the archive fails")
	}
	f(plain, mapOf("settled", 0), "healthy")
	f(waiting, mapOf("settled", 0), "not settled")
	tooFew := mapOf("settled", 1, "waiting", listOf(valueOf("the factor is 3")))
	f(waiting, tooFew, "not settled: the factor is 3")
	up, ok := mapOf("state", "up"), mapOf("state", "ok")
	growing := func(nodes client.Value, replicas ...client.Value) client.Value {
		buckets := listOf(bucketOf("state", "ok", "replicas", listOf(replicas...)))
		return mapOf("settled", 0, "factor", 3, "nodes", nodes, "buckets", buckets)
	}
	f(plain, growing(listOf(up), ok), "not settled: the replication factor is 3, but the cluster has only 1 node: add")
	f(plain, growing(listOf(up, up, up), ok), "not settled: all buckets serve, but 1 of them still wait for replicas")
	f(plain, growing(listOf(up, up, up), ok, ok, mapOf("state", "filling")), "not settled")
	f(plain, growing(listOf(up, up, up, up), ok, ok, ok, mapOf("state", "filling")), "healthy")
	f(&statusCall{users: "file"}, mapOf("nodes", listOf(mapOf("state", "up"))), "degraded: the users of node 0 differ")
}

// Full disks block the moves of replicas, and the cluster then calls itself settled.
func TestStatus_MissingReplicas(t *testing.T) {
	f := func(isLacking bool, factor int, roles, replicas string) {
		t.Helper()
		var nodes, held []client.Value
		for _, role := range strings.Fields(roles) {
			nodes = append(nodes, mapOf("state", "up", "role", role))
		}
		for _, state := range strings.Fields(replicas) {
			held = append(held, mapOf("state", state, "entries_behind", 0))
		}
		state := mapOf("settled", 1, "factor", factor, "nodes", listOf(nodes...),
			"buckets", listOf(bucketOf("state", "ok", "replicas", listOf(held...))))
		if code, _ := new(statusCall).judge(state, ""); (code == cmdline.ExitCorruption) != isLacking {
			t.Errorf("factor %d, nodes %q, replicas %q: the exit code is %d", factor, roles, replicas, code)
		}
		waiting := &statusCall{wait: time.Minute}
		if code, _ := waiting.judge(state, ""); code != 0 || (len(waiting.passedOver(state, code)) > 0) != isLacking {
			t.Errorf("factor %d, nodes %q, replicas %q: --wait exits with %d, or its note is wrong", factor, roles, replicas,
				code)
		}
	}
	const three = "active active active "
	f(true, 3, three, "ok")
	f(true, 3, three, "ok ok standby")
	f(true, 3, three+"active", "ok ok leaving filling")
	f(true, 3, "active joining", "ok")
	f(true, 5, three+"active active", "ok ok ok")
	f(false, 3, three, "ok ok ok")
	f(true, 3, "active", "ok")
	f(true, 3, "active active", "ok standby")
	f(false, 1, "active", "ok")
	f(false, 1, three, "ok")
	f(true, 5, three+"active", "ok ok ok")
	f(true, 5, three+"active drained", "ok ok ok")
	f(false, 3, three+"drained", "ok ok ok")
	f(false, 3, three+"draining", "ok ok ok filling")
}

// A restart may be the remedy for a rejected users file, so that does not hold up --wait.
func TestStatus_RevokedPasswords(t *testing.T) {
	f := func(second client.Value, want string, wantWaiting int) {
		t.Helper()
		state := mapOf("settled", 1, "nodes", listOf(mapOf("state", "up", "users", "a"), second))
		plain := new(statusCall)
		code, _ := plain.judge(state, "")
		if got := plain.verdict(state, ""); got != "verdict: "+want || (code == cmdline.ExitOK) != (want == "healthy") {
			t.Errorf("the exit code is %d, with %q, want %q", code, got, want)
		}
		if code, _ := (&statusCall{wait: time.Minute}).judge(state, ""); code != wantWaiting {
			t.Errorf("beside %q, --wait exits with %d", want, code)
		}
	}
	f(mapOf("node", 1, "state", "up", "users", "a"), "healthy", 0)
	f(mapOf("node", 1, "state", "lost", "role", "drained", "users", "b"), "healthy", 0)
	f(mapOf("node", 1, "state", "up", "users", "b"), "degraded: the nodes have different users", 3)
	f(mapOf("node", 1, "state", "up", "users", "a", "users_rejected", 1),
		"degraded: 1 of 2 nodes with a rejected users file: node 1", 0)
}

func TestStatus_FurtherCheck(t *testing.T) {
	state := mapOf("settled", 1, "factor", 1, "nodes", listOf(mapOf("state", "up")))
	check := func(nodes, factor int) (faults, notes []string) {
		return []string{fmt.Sprint(nodes, " of ", factor)}, []string{"a note"}
	}
	plain := &statusCall{checkMore: check}
	code, notes := plain.conclude(state, cmdline.ExitOK)
	if verdict := plain.verdict(state, ""); code != 3 || len(notes) != 1 || verdict != "verdict: degraded: 1 of 1" {
		t.Errorf("the exit code is %d, with %q and %q", code, notes, verdict)
	}
	if code, notes := (&statusCall{checkMore: check, wait: time.Minute}).conclude(state, 0); code != 0 || len(notes) > 0 {
		t.Errorf("with --wait, the exit code is %d, with %q", code, notes)
	}
}

func TestStatus_VerdictNamesTheNodeThatCausesIt(t *testing.T) {
	node := func(index int, state, address string) client.Value {
		return mapOf("node", index, "state", state, "address", address)
	}
	replica := func(index int, state string) client.Value { return mapOf("node", index, "state", state) }
	f := func(second, bucket client.Value, want string, more ...any) {
		t.Helper()
		state := mapOf(append(more, "nodes", listOf(node(0, "up", "db1:9090"), second), "buckets", listOf(bucket))...)
		if got := new(statusCall).verdict(state, ""); got != "verdict: degraded: "+want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	up, well := node(3, "up", "db2:9090"), bucketOf("state", "ok")
	f(up, bucketOf("state", "ok", "leader", 0, "replicas", listOf(replica(0, "ok"), replica(3, "read_only"))),
		"the cluster is partly down; 1 of 1 buckets with a replica that can't write to its disk, on node 3 (db2)")
	f(up, bucketOf("state", "full", "leader", 3),
		"the cluster is partly down; 1 of 1 buckets out of service for appends, led by node 3 (db2)")
	f(up, bucketOf("state", "ok", "leader", 3, "clock", "jumped"),
		"1 of 1 buckets without a trusted clock, led by node 3 (db2)")
	f(up, well, "work is stalled, on node 3 (db2)",
		"stalled", listOf(valueOf("the compaction of buckets 1, 2 on node 3 has made no progress for a minute")))
	leaderless := listOf(replica(0, "unavailable"), replica(3, "unavailable"))
	f(node(3, "lost", "[::1]:9090"), bucketOf("state", "unavailable", "leader", nil, "replicas", leaderless),
		"the cluster is down; 1 of 1 buckets out of service for appends; "+
			"1 of 2 nodes down or unreachable: node 3 (::1); 1 of 1 buckets with an unavailable replica, on node 3 (::1)")
	f(node(3, "lost", "healthy-food:9090"), well, "1 of 2 nodes down or unreachable: node 3")
}
