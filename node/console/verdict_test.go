package console

import (
	"fmt"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/commands/resp3"
)

// glanceOf makes up a cluster. Each bucket is its state, and then the state of its replica on each node, or "-". A node
// whose replicas are all unavailable is down.
func glanceOf(buckets ...string) *glance {
	word := func(s string) client.Value { return client.Value{Kind: resp3.KindBulk, Str: []byte(s)} }
	integer := func(n int) client.Value { return client.Value{Kind: resp3.KindInt, Int: int64(n)} }
	record := func(elems ...client.Value) client.Value { return client.Value{Kind: resp3.KindMap, Elems: elems} }
	list := func(elems []client.Value) client.Value { return client.Value{Kind: resp3.KindArray, Elems: elems} }
	isUp := make([]bool, len(strings.Fields(buckets[0]))-1)
	var bucketList, nodeList []client.Value
	for _, b := range buckets {
		states := strings.Fields(b)
		var replicas []client.Value
		for node, state := range states[1:] {
			if state != "-" {
				replicas = append(replicas, record(word("node"), integer(node), word("state"), word(state)))
				isUp[node] = isUp[node] || state != "unavailable"
			}
		}
		bucketList = append(bucketList,
			record(word("state"), word(states[0]), word("clock"), word("ok"), word("replicas"), list(replicas)))
	}
	g := &glance{buckets: len(buckets)}
	for node, up := range isUp {
		state := map[bool]string{true: "up", false: "lost"}[up]
		nodeList = append(nodeList, record(word("node"), integer(node), word("state"), word(state)))
		g.up += oneIf(up)
	}
	g.state = record(word("nodes"), list(nodeList), word("buckets"), list(bucketList))
	return g
}

func TestVerdict_SaysWhatWorksAndWhatAFailureWouldStop(t *testing.T) {
	f := func(want string, buckets ...string) {
		t.Helper()
		v := verdictOf(glanceOf(buckets...))
		if got := fmt.Sprintf("%s. %s %s", v.Headline(), v.Works(), v.Margin()); !strings.HasPrefix(got, want) {
			t.Errorf("%q:\n got %s\nwant %s", buckets, got, want)
		}
	}
	const serves = "degraded, but serves. Reads and appends work. One more failure "
	f("healthy. Reads and appends work. The store has one node", "ok ok")
	f("healthy. Reads and appends work. The failure of one node would stop no bucket.", "ok ok ok ok")
	f("healthy. Reads and appends work. The failure of one node can stop the store. It needs node 0.", "ok ok standby")
	f(serves+"can stop the store. It needs node 0, node 1.", "ok ok ok unavailable")
	f(serves+"can stop the store. It needs node 0, node 2.", "ok ok voteless ok filling")
	f(serves+"would stop no bucket.", "ok ok ok ok ok unavailable")
	f(serves+"can stop up to 1 of 2 buckets. The store needs node 1, node 2.", "ok ok ok ok -", "ok - ok ok unavailable")
	f("down. Reads and appends fail. Start the nodes", "ok ok unavailable unavailable")
	f("down. Reads and appends fail.", "unavailable unavailable unavailable unavailable")
	f("partly down. Reads and appends fail in 1 of 2 buckets", "ok ok ok ok - -",
		"unavailable - - unavailable unavailable unavailable")
	f("partly down. Appends fail in 1 of 1 bucket. Reads still work", "full full")
	for _, followers := range []string{"full full", "full unavailable", "read_only full"} {
		f("partly down. Appends fail in 1 of 1 bucket. Reads still work", "ok ok "+followers)
	}
	f(serves+"can stop the store. It needs node 0, node 1.", "ok ok ok full")
	f(serves+"can stop the store. It needs node 0, node 1.", "ok mending mending unavailable")
	f(serves+"can stop the store. It needs node 0, node 1.", "disputed disputed disputed unavailable")
}

func TestCluster_CallsNoStoppedNodeCaughtUp(t *testing.T) {
	p := new(clusterPage)
	p.rank(client.Cluster{Nodes: []client.ClusterNode{{State: "stopped", Copies: 4}}})
	page, err := frame{Name: "cluster", Page: p}.execute("content")
	check(t, err)
	if strings.Contains(string(page), "caught up") {
		t.Errorf("the page is\n%s", page)
	}
}
