package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/cmd/sierradb/internal/textfile"
	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/internal/base/bounded"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/completeness"
	"sierradb/node"
	"sierradb/node/peer"
	"sierradb/vfs"
)

const createHelp = `Make a stopped node the first node of a new cluster. Run it once, on any one
machine, with the same settings and Unix user as the server. Then start all
nodes with the same cluster.join, and those with an empty directory join the
first. On a node that already belongs to a cluster, the command changes nothing.

Usage:
  sierradb create-cluster [--ends FILE] [--accept-loss] [flags of the server]

Flags:
      --ends FILE     the output of 'sierradb stats --ends' of all old nodes;
                      - is standard input
      --accept-loss   go on although the database may lack acknowledged events

Examples:
  sierradb create-cluster -c node.toml                    for an empty store
  sierradb create-cluster -c node.toml --ends ends.json   after a restore
  sierradb create-cluster -c node.toml --accept-loss      after a lost site

If the directory already has a database, as after a restore, that database might
lack events of the old cluster. So the command then needs --ends or
--accept-loss. With --ends, it checks that the database has every event,
deletion, retention policy and group of the old nodes, even those that were
never acknowledged. FILE may lack some old nodes, as long as the nodes in it
have a majority of each bucket's voting replicas.

The check of --ends has these limits:
  - It leaves out the progress of consumer groups.
  - It leaves out the trims that the restored retention policies will repeat. If
    keep.paused is set, the policies repeat nothing, so the command warns that a
    client's last trims may be missing.
  - If the restore had --undo-since, --until or --before, the check leaves out
    all trims and retention policies, and warns that trimmed events may be back.
  - If the restore has changed bucket.count other than by a split, the check
    covers only the events.

The check fails if the old nodes have had an undo that the database lacks.

With --ends, the new cluster keeps the old replication factor. If you have set
replication.factor to another value, the command uses that, and warns.

So that you don't create a second store beside an existing one, the command
refuses if the client address is in use, or if a node answers at an address of
cluster.join. It also refuses if backup.to can't be listed, or has the archive
of another store. Without backup.to, it can't notice a cluster that is stopped.
`

// creation is one run of "sierradb create-cluster".
type creation struct {
	c     *config
	in    *invocation
	log   *slog.Logger
	stdin io.Reader

	oldFactor int  // the replication factor that the file of --ends reports, else 0
	isProved  bool // by that file
}

// createCluster runs that command, and returns the exit code.
func createCluster(c *config, in *invocation, stdin io.Reader, stdout, stderr io.Writer) int {
	switch {
	case c.Node.Count > 1:
		return badUsage(stderr, "create-cluster is not for nodes with node.count: they found their cluster when all run")
	case !c.isJoinable():
		return badUsage(stderr, "create-cluster needs the settings of the nodes, such as cluster.join: name their "+
			"file with --config")
	}
	r := &creation{c: c, in: in, log: newCommandLogger(stderr), stdin: stdin}
	for _, w := range c.Warnings {
		r.log.Warn(w)
	}
	result, err := r.run(context.Background())
	if err != nil {
		fmt.Fprintf(stderr, "sierradb create-cluster: %v%s\n", err, datadir.AccessAdvice(c.Dir, err))
		return cmdline.ExitError
	}
	if r.isProved {
		fmt.Fprintln(stdout, "the database has every event and deletion of the old nodes")
	}
	fmt.Fprintln(stdout, result)
	return cmdline.ExitOK
}

// run returns what it has done. It changes nothing before all checks have passed.
func (r *creation) run(ctx context.Context) (result string, err error) {
	c := r.c
	c.keepCounts()
	if err := checkDirectory(c); err != nil {
		return "", err
	}
	if datadir.HasStore(c.Dir) && !isLoner(c.Dir) {
		return c.absDir() + " belongs to a cluster already: nothing is changed", nil
	}
	// The address stays taken until the end, so that no server starts meanwhile.
	ln, err := listen(c.Network.ClientAddress)
	if err != nil {
		return "", fmt.Errorf("%s. If the server runs on this machine, stop it first",
			listenError("--client-address", c.Network.ClientAddress, err))
	}
	defer ln.Close()
	if err := r.checkNoNodeRuns(ctx); err != nil {
		return "", err
	}
	id, isNew, err := r.checkEvents()
	if err != nil {
		return "", err
	}
	target, err := c.openArchive(r.log)
	if err != nil {
		return "", err
	}
	if target != nil {
		if err := archive.CheckTarget(target, id.Cluster); err != nil {
			return "", fmt.Errorf("%w. A machine that joins an existing cluster needs no create-cluster", err)
		}
	}
	// A new store begins its archive at once, which makes the command fail on any other machine. The first shipment of a
	// restored store takes too long for that.
	if !isNew {
		target = nil
	}
	if err := r.storeMap(ctx, target); err != nil {
		return "", err
	}
	return c.absDir() + " is node 0 of a new cluster: start the server on all nodes", nil
}

// checkNoNodeRuns returns an error if anything answers at an address of cluster.join.
func (r *creation) checkNoNodeRuns(ctx context.Context) error {
	security := peer.Options{Logger: r.log}
	if err := secure(r.c, &security); err != nil {
		return err
	}
	if err := peer.CheckFiles(security); err != nil {
		return err
	}
	d := &doors{addresses: joinAddresses(r.c.Cluster.Join), lookUp: net.DefaultResolver.LookupNetIP}
	addresses := d.resolve(ctx)
	refusals := make([]error, len(addresses))
	var probes sync.WaitGroup
	for i, address := range addresses {
		probes.Go(func() {
			switch n, err := peer.Probe(ctx, security, address); {
			case err == nil:
				refusals[i] = fmt.Errorf("node %d of a cluster runs at %s. To join that cluster, just start the server "+
					"with an empty directory; to replace it, stop all its nodes first", n.Index, address)
			case !errors.Is(err, peer.ErrNoAnswer):
				refusals[i] = fmt.Errorf("a node of a cluster may run at %s, so stop it or correct cluster.join: %w",
					address, err)
			}
		})
	}
	probes.Wait()
	return cmp.Or(refusals...)
}

// checkEvents returns an error if the directory may lack events of the store that it continues. isNew says that it
// continues none: it has no database, or the empty one of an interrupted run.
func (r *creation) checkEvents() (id core.Identity, isNew bool, err error) {
	dir, continues := r.c.absDir(), r.in.ends != "" || r.in.acceptLoss
	if !datadir.HasStore(dir) && continues {
		return id, false, fmt.Errorf("there is no database in %s: restore it first. For an empty cluster, leave out "+
			"--ends and --accept-loss", dir)
	}
	if !datadir.HasStore(dir) {
		return id, true, nil
	}
	fs, id, own, err := readEnds(dir)
	switch {
	case err != nil:
		return id, false, fmt.Errorf("%s: %w", dir, err)
	case r.in.ends != "":
		return id, false, r.compareEnds(fs, id, own)
	case r.in.acceptLoss:
		return id, false, nil
	case own.HasEvents() || id.RestoredAt() > 0 || datadir.LockedLastBy(dir) != "":
		return id, false, fmt.Errorf("%s has a database, which may lack the last events if it was restored. Run "+
			"'sierradb stats --ends --dir DIR' on each stopped old node, and give all that output with --ends FILE. If "+
			"the old directories are lost, give --accept-loss", dir)
	}
	return id, true, nil
}

// readEnds also returns the files of a directory, with what its journal holds.
func readEnds(dir string) (_ vfs.FS, id core.Identity, d completeness.Directory, _ error) {
	fs, err := vfs.OpenOS(dir)
	if err != nil {
		return nil, id, d, err
	}
	if id, _, err = core.ReadIdentity(fs); err != nil {
		return nil, id, d, err
	}
	left, err := core.ReadJournal(fs, nil)
	if err != nil {
		return nil, id, d, err
	}
	d, err = completeness.ReadRestored(left.Files, id)
	return left.Files, id, d, err
}

// compareEnds compares the directory with the file of --ends. With --accept-loss, a difference is only a warning.
func (r *creation) compareEnds(fs vfs.FS, id core.Identity, own completeness.Directory) error {
	text, err := r.readEndsFile()
	if err != nil {
		return fmt.Errorf("--ends: %w", err)
	}
	text, err = textfile.Decode(text)
	if err != nil {
		return fmt.Errorf("--ends %s: %w", r.in.ends, err)
	}
	old, err := completeness.Parse(text)
	if err != nil {
		return fmt.Errorf("--ends %s: %w", r.in.ends, err)
	}
	r.oldFactor = completeness.Factor(old)
	err = completeness.Prove(fs, id, own, old)
	r.isProved = err == nil
	if err == nil && r.c.Keep.Paused { // no record says whether a client or a policy has trimmed
		r.log.Warn("the proof leaves out the trims that a retention policy would repeat, but keep.paused holds the " +
			"policies back: if clients have trimmed streams of a policy just before the old nodes stopped, trim them again")
	}
	if errors.Is(err, completeness.ErrOnlyEvents) || errors.Is(err, completeness.ErrUndone) {
		r.log.Warn(err.Error())
		return nil
	}
	if err != nil && r.in.acceptLoss {
		r.log.Warn("--accept-loss goes on despite this: " + err.Error())
		return nil
	}
	if err != nil {
		return fmt.Errorf("%w. --accept-loss goes on despite this", err)
	}
	return nil
}

// endsMax is the size of the largest file of --ends.
const endsMax = 256 << 20

func (r *creation) readEndsFile() ([]byte, error) {
	if r.in.ends == "-" {
		return bounded.ReadAll(r.stdin, "standard input", endsMax)
	}
	name, err := cmdline.MeantPath(r.in.ends)
	if err != nil {
		return nil, err
	}
	return bounded.ReadFile(name, endsMax)
}

// chooseFactor returns the replication factor of the new cluster. configured is 0 unless the setting is given.
func (r *creation) chooseFactor(configured int) int {
	if configured != 0 && r.oldFactor != 0 && configured != r.oldFactor {
		r.log.Warn(fmt.Sprintf("the old cluster had the replication factor %d, but the new one gets %d from "+
			"replication.factor (%s): once the nodes run, ECLUSTER FACTOR %[1]d changes it back",
			r.oldFactor, configured, r.c.originOf("replication.factor")))
	}
	return cmp.Or(configured, r.oldFactor)
}

// storeMap opens or creates the database without any network, and gives it its first placement map.
func (r *creation) storeMap(ctx context.Context, target node.ArchiveStore) error {
	o := r.c.nodeOptions()
	memory := r.c.divideMemory(machineMemory())
	memory.apply(&o)
	o.Factor = r.chooseFactor(o.Factor)
	o.Logger = r.log
	o.Archive = target
	o.KeepPaused = true // the operator may want to review the policies of a restored store first
	o.Connect = func(self node.Self, _ interface{ Post(actor.ID, actor.Event) }) (node.Network, error) {
		return noNetwork{self.Nodes}, nil
	}
	db, err := node.OpenContext(ctx, r.c.Dir, o)
	if err != nil {
		return err
	}
	return errors.Join(db.CreateCluster(ctx), db.Close())
}
