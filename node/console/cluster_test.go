package console

import (
	"strings"
	"testing"

	"sierradb/client"
)

func TestClusterSumsUpHealthyBuckets(t *testing.T) {
	s := newSite(t, "")
	link := found(s.get("/cluster", 200, "Healthy buckets: ", "!bucket 0"), `href="(cluster\?[^"]*)"`)[0]
	s.get(link, 200, "bucket 0", "!Healthy buckets: ")

	p := &clusterPage{Advice: []string{"start node <2> again"}}
	p.rank(client.Cluster{Buckets: []client.ClusterBucket{
		{Bucket: 0, State: "ok", Replicas: []client.ClusterReplica{{State: "ok", EntriesBehind: 1}}},
		{Bucket: 1, State: "ok", Replicas: []client.ClusterReplica{{State: "unavailable"}}},
	}})
	page, err := frame{Name: "cluster", Page: p}.execute("content")
	check(t, err)
	for part, want := range map[string]bool{
		"bucket 0": false, "bucket 1": true, "Healthy buckets: 1 of": true, "start node &lt;2&gt; again": true,
	} {
		if strings.Contains(string(page), part) != want {
			t.Errorf("%q should be shown: %v\n%s", part, want, page)
		}
	}
}

func TestCluster_ShowsNoBucketAsOKThatLacksAReplica(t *testing.T) {
	f := func(want string, states ...string) {
		t.Helper()
		b := client.ClusterBucket{State: "ok"}
		for _, state := range states {
			b.Replicas = append(b.Replicas, client.ClusterReplica{State: state})
		}
		p := &clusterPage{showsAll: true}
		nodes := []client.ClusterNode{{Index: 4, State: "lost", Address: "db5:9090"}, {State: "up"}}
		p.rank(client.Cluster{Factor: 3, Nodes: nodes, Buckets: []client.ClusterBucket{b}})
		page, err := frame{Name: "cluster", Page: p}.execute("content")
		check(t, err)
		for _, part := range []string{`bucket 0</th><td><span class="tag ` + want, ">db5<", ">unreachable<"} {
			if !strings.Contains(string(page), part) {
				t.Errorf("with the replicas %v, want %q in\n%s", states, part, page)
			}
		}
	}
	f(`good">ok`, "ok", "ok", "ok")
	f(`good">ok`, "ok", "ok", "ok", "filling")
	f(`bad">degraded`, "ok", "ok", "unavailable")
	f(`bad">degraded`, "ok", "ok", "filling")
	f(`bad">degraded`, "ok")
}

// After create-cluster, a single server has the default replication factor, and "sierradb status" calls it healthy.
func TestCluster_OneNodeIsDegradedOnlyIfItWaitsForOthers(t *testing.T) {
	for want, waiting := range map[string][]string{
		"ok": nil, "degraded": {"the replication factor is 3, but one node is left: add nodes"},
	} {
		p := &clusterPage{showsAll: true}
		p.rank(client.Cluster{
			Factor: 3, Waiting: waiting, Nodes: []client.ClusterNode{{State: "up"}},
			Buckets: []client.ClusterBucket{{State: "ok", Replicas: []client.ClusterReplica{{State: "ok"}}}},
		})
		if got := p.Buckets[0].State; got != want {
			t.Errorf("waiting for %q, the bucket is %s, want %s", waiting, got, want)
		}
	}
}
