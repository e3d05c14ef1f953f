package tools

import (
	"fmt"
	"slices"

	"sierradb/client"
	"sierradb/internal/base/wording"
	"sierradb/internal/health"
)

// This file has the advice for a cluster that works, but does not use all of its nodes. It changes no exit code.

// workingNodes returns the nodes that are meant to take a share of the work.
func workingNodes(state client.Value) []client.Value {
	return slices.DeleteFunc(slices.Clone(health.ListIn(state, "nodes")), func(n client.Value) bool {
		return !health.HasText(n, "state", "up") || !health.HasText(n, "role", "active") || health.NumberIn(n, "demoted") == 1
	})
}

// splitAdvice goes by the numbers of nodes and buckets, and not by the present leaders, which change at each restart.
func splitAdvice(state client.Value) []string {
	buckets, _ := state.Get("buckets")
	nodes := len(workingNodes(state))
	if nodes <= len(buckets.Elems) {
		return nil
	}
	return []string{fmt.Sprintf("advice: the store has %s for %d nodes, so some nodes have no bucket to lead. Split the "+
		"buckets early if partition.count allows it, because that needs an outage which grows with the store: "+
		"see docs/operating/more-buckets.md",
		wording.Plural(len(buckets.Elems), "bucket"), nodes)}
}

const (
	// A node is crowded if it has crowdedPercent of the work and of the connections of all busy clients. Each node names
	// only its five busiest clients, so the real share may be much higher.
	crowdedPercent = 80
	// crowdedWork is the work in a second below which that is not worth advice.
	crowdedWork = 100
	// crowdedConnections are too many for one process. Processes with the same user, name and host count as one client.
	crowdedConnections = 20
)

// clientLoad is the sum over some busy clients.
type clientLoad struct{ clients, connections, work int64 }

func (l clientLoad) plus(c client.Value) clientLoad {
	connections, work := health.NumberIn(c, "connections"), health.NumberIn(c, "work")
	return clientLoad{l.clients + 1, l.connections + connections, l.work + work}
}

// isNearlyAllOf is false for a single process, such as an import, which can't be spread.
func (l clientLoad) isNearlyAllOf(total clientLoad) bool {
	hasSeveral := l.clients > 1 || l.connections >= crowdedConnections
	return hasSeveral && l.work >= crowdedWork && 100*l.work >= crowdedPercent*total.work &&
		100*l.connections >= crowdedPercent*total.connections
}

// spreadAdvice names a node that serves nearly all busy clients. busiest is the reply to ECLUSTER CLIENTS.
func spreadAdvice(state, busiest client.Value) []string {
	if len(workingNodes(state)) < 2 {
		return nil
	}
	var total clientLoad
	byNode := make(map[int64]clientLoad)
	for _, c := range busiest.Elems {
		node := health.NumberIn(c, "node")
		total = total.plus(c)
		byNode[node] = byNode[node].plus(c)
	}
	for node, load := range byNode {
		if load.isNearlyAllOf(total) {
			return []string{fmt.Sprintf("advice: node %d serves nearly all busy clients: to use the other nodes too, "+
				"name all nodes in the clients' URL, and add ?spread=true", node)}
		}
	}
	return nil
}
