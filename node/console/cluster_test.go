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
