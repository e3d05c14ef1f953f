package cluster

import (
	"fmt"
	"slices"
	"time"
)

// handoverMax is how long Clean waits. After a restore, the leaders hand buckets over to share the work, and each
// handover makes a healthy cluster unsettled for a moment.
const handoverMax = 10 * time.Second

// Clean deletes a directory that a finished restore has replaced, on all machines that have it.
func (o *Operator) Clean(dir string) error {
	if err := o.prepareAll(dir); err != nil {
		return err
	}
	holders := o.machinesWith(func(m *machine) bool { return slices.Contains(m.used, dir) })
	switch {
	case dir == o.dir():
		return fmt.Errorf("the cluster runs in %s, so it stays", dir)
	case isInside(o.dir(), dir) || isInside(o.Cluster.Settings["backup.to"], dir):
		return fmt.Errorf("%s also has the directory of the cluster or its archive: delete the other files by hand", dir)
	case len(holders) == 0:
		o.printf("no machine has files in %s", dir)
		return nil
	}
	for _, m := range holders {
		if !slices.Contains(m.locked, dir) {
			return fmt.Errorf("no restore has replaced %s on %s, so it stays on all machines", dir, m.host)
		}
	}
	for _, m := range o.machines {
		check := func() error { return o.checkSettled(m, o.Cluster.ClientPorts) }
		if err := o.await(min(o.Patience, handoverMax), check); err != nil {
			return fmt.Errorf("%s stays until all nodes can be asked, and find the cluster healthy: %w", dir, err)
		}
	}
	err := o.confirm("The cluster runs in %s. The old directory %s is deleted for good on %s.", o.dir(), dir,
		hostsOf(holders))
	if err == nil {
		err = o.doAll(holders, "delete", dir)
	}
	if err == nil {
		o.printf("%s is deleted", dir)
	}
	return err
}
