package commands

// Info describes a node.
type Info struct {
	Version    string
	PeerID     string // stable across restarts
	Partitions int
	Buckets    int
	Cluster    uint32 // as positions name it
	Mode       string // "standalone" or "cluster"
	// Sections are added to those of the session, in order.
	Sections []InfoSection
}

// InfoSection is one section of INFO.
type InfoSection struct {
	Name   string // "persistence"
	Fields [][2]string
}
