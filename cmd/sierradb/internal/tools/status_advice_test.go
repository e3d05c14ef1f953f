package tools

import (
	"slices"
	"strings"
	"testing"

	"sierradb/client"
)

// clusterOf is the state of a cluster with four buckets, so many active nodes, and further ones.
func clusterOf(active int, further ...client.Value) client.Value {
	nodes := slices.Repeat([]client.Value{mapOf("state", "up", "role", "active")}, active)
	return mapOf("nodes", listOf(append(nodes, further...)...), "buckets", listOf(make([]client.Value, 4)...))
}

func wantAdvice(t *testing.T, lines []string, want string) {
	t.Helper()
	if got := strings.Join(lines, "\n"); (got == "") != (want == "") || !strings.Contains(got, want) {
		t.Errorf("the advice is %q, want %q", got, want)
	}
}

func TestStatus_AdvisesASplit(t *testing.T) {
	wantAdvice(t, splitAdvice(clusterOf(4)), "")
	wantAdvice(t, splitAdvice(clusterOf(5)), "4 buckets for 5 nodes")
	wantAdvice(t, splitAdvice(clusterOf(4, mapOf("state", "up", "role", "draining"))), "")
	wantAdvice(t, splitAdvice(clusterOf(4, mapOf("state", "lost", "role", "active"))), "")
	wantAdvice(t, splitAdvice(clusterOf(4, mapOf("state", "up", "role", "active", "demoted", 1))), "")
}

func TestStatus_NamesACrowdedNode(t *testing.T) {
	at := func(node, connections, work int) client.Value {
		return mapOf("node", node, "connections", connections, "work", work)
	}
	f := func(state client.Value, want string, busiest ...client.Value) {
		t.Helper()
		wantAdvice(t, spreadAdvice(state, listOf(busiest...)), want)
	}
	three, app := clusterOf(3), at(1, 2, 500)
	f(three, "node 1 serves nearly all", app, app)
	f(three, "node 1 serves nearly all", app, app, app, app, app, at(0, 2, 500))
	f(three, "node 2 serves nearly all", at(2, 100, 5000))
	f(three, "")
	f(three, "", app)
	f(three, "", at(1, 2, 20), at(1, 2, 20))
	f(three, "", at(1, 2, 90_000), app, at(0, 2, 500), at(2, 2, 500)) // an import beside clients that are spread
	f(clusterOf(1), "", app, app)

}
