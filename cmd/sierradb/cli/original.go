package cli

// originalAdvice says what to do about a key or a section that only the original SierraDB has, and returns "" for any
// other name. The key with the nearest name would be wrong advice, since it means something else.
func originalAdvice(name string) string {
	const remove = "only the original SierraDB has it: remove it, since "
	switch name {
	case "sync", "sync.interval_ms", "sync.max_batch_size", "sync.min_bytes":
		return remove + "each append is synced before its reply"
	case "cache", "cache.capacity_bytes":
		return remove + "limits.memory bounds all caches"
	case "heartbeat", "heartbeat.interval_ms", "heartbeat.timeout_ms":
		return remove + "replication.leader_timeout_ms says when a leader counts as lost"
	case "network.cluster_enabled":
		return remove + "node.count and cluster.join make a cluster"
	case "replication.catchup_timeout_ms":
		return remove + "replicas catch up without a time limit"
	case "bucket.ids", "partition.ids":
		return remove + "the cluster places its buckets itself"
	}
	return ""
}

// nodesAdvice is for the array of tables in which the original SierraDB has the settings of each node.
const nodesAdvice = "only the original SierraDB has [[nodes]]: give each node its own file or flags, and set node.count"
