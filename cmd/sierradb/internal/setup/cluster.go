package setup

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// These files of a directory have the admin's login.
const (
	AdminPassword = "admin.password"
	Authority     = authorityCertificate
)

// A Cluster is what a directory says about its cluster.
type Cluster struct {
	Nodes       []string
	Known       []string          // the nodes, and the machines that have left the cluster
	ClientPorts []string          // the configured port, and then those at which nodes may listen until their restart
	Settings    map[string]string // by key; the counts, the factor and the archive's interval have their defaults
	Users       string            // the text of that file
}

// Read changes nothing, and needs only the settings of a directory.
func Read(request Request) (Cluster, error) {
	r := &run{Request: request, directory: &directory{root: request.Dir}}
	if !r.has(settingsFile) {
		return Cluster{}, cmp.Or(r.readErr, fmt.Errorf("%s is no directory of a cluster, since it has no %s: go to the "+
			"directory that 'sierradb setup' has made, or name it with -C", r.root, settingsFile))
	}
	if err := r.updateSettings(); err != nil {
		return Cluster{}, err
	}
	return r.cluster(), r.readErr
}

func (r *run) cluster() Cluster {
	settings := map[string]string{
		"bucket.count": defaultBuckets, "partition.count": defaultPartitions, "replication.factor": defaultFactor,
		"backup.interval_ms": defaultInterval,
	}
	maps.Copy(settings, r.settings)
	return Cluster{
		Nodes:       r.nodes,
		Known:       slices.Concat(r.nodes, r.nodeFolders()),
		ClientPorts: append([]string{r.clientPort()}, r.earlierPorts()...),
		Settings:    settings,
		Users:       r.text(usersFile),
	}
}
