package route

// SnapshotPrefix begins the id of each stream in which the clients store snapshots.
const SnapshotPrefix = "snapshot-"

// SnapshotsOf returns the id of the stream in which the clients store the snapshots of another stream. Both streams
// have the same partition key. The result may be too long for an id.
func SnapshotsOf(stream string) string {
	if TagOf(stream) == stream {
		return SnapshotPrefix + "{" + stream + "}"
	}
	return SnapshotPrefix + stream
}
