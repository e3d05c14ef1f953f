package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/core"
	"sierradb/core/placement"
	"sierradb/core/segment"
	"sierradb/node/peer"
	"sierradb/vfs"
)

// "sierradb config --check" finds what would make the next start fail, or lock clients out. It runs beside the server,
// so it takes no lock and no port, and writes nothing.

// checkConfig reports all problems, and returns the exit code.
func checkConfig(c *config, stdout, stderr io.Writer) int {
	log := newCommandLogger(stderr)
	for _, w := range c.Warnings {
		log.Warn(w)
	}
	c.keepCounts()
	target, archiveErr := c.openArchive(log)
	if archiveErr == nil {
		archiveErr = c.checkNoArchive(target)
	}
	code := cmdline.ExitOK
	for _, err := range []error{
		checkCredentials(c, log), checkPeerFiles(c, log), archiveErr, checkDirectory(c), c.checkJoin(),
		checkUpgrade(context.Background(), c), c.checkClients(connectedTo(c.Network.ClientAddress), log),
	} {
		if err != nil {
			fmt.Fprintf(stderr, "sierradb config: %v%s\n", err, datadir.AccessAdvice(c.Dir, err))
			code = cmdline.ExitError
		}
	}
	if code == cmdline.ExitOK {
		fmt.Fprintln(stdout, "the settings and the files that they name are valid")
	}
	return code
}

// checkCredentials is stricter than a start, which goes on with an expired certificate to serve the other nodes.
func checkCredentials(c *config, log *slog.Logger) error {
	k, err := loadCredentials(c, log)
	if err != nil {
		return err
	}
	return k.reloadCertificate(time.Now())
}

// checkPeerFiles checks the secrets and certificates between nodes, and whether these have refused the directory.
func checkPeerFiles(c *config, log *slog.Logger) error {
	o := peer.Options{Logger: log}
	if err := secure(c, &o); err != nil {
		return err
	}
	if !isSecured(&o) && c.Auth.Users != "" && c.hasPeers() {
		return errOpenCluster
	}
	if files, _, err := readIdentity(c.Dir); err == nil {
		o.Files = files
	}
	return peer.CheckFiles(o)
}

// checkUpgrade refuses a rolling upgrade of a cluster whose release or format is too old. Other checks report files
// that can't be read.
func checkUpgrade(ctx context.Context, c *config) error {
	files, _, err := readIdentity(c.Dir)
	o := peer.Options{Files: files, Seeds: joinAddresses(c.Cluster.Join), Logger: slog.New(slog.DiscardHandler)}
	if err != nil || secure(c, &o) != nil || peer.CheckFiles(o) != nil {
		return nil
	}
	return peer.CheckUpgrade(ctx, o)
}

// checkRaise is checkUpgrade for a start. It asks the other nodes only if the start would raise the store's format, so
// that a node which is down delays no other start.
func checkRaise(ctx context.Context, c *config) error {
	if _, id, err := readIdentity(c.Dir); err != nil || id.Format >= segment.FormatMin {
		return nil
	}
	return checkUpgrade(ctx, c)
}

// checkDirectory returns why the directory does not fit the settings, as far as store.state and the map tell.
func checkDirectory(c *config) error {
	if text := c.misplaced(); text != "" {
		return errors.New(text)
	}
	state, err := os.OpenFile(filepath.Join(c.Dir, "store.state"), os.O_RDWR, 0) // as the server does
	switch isMissing := errors.Is(err, fs.ErrNotExist); {
	case isMissing && datadir.HasBuckets(c.Dir):
		return fmt.Errorf("%s has buckets, but no store.state: see 'sierradb help repair'", c.absDir())
	case isMissing && c.Existing:
		return fmt.Errorf("%s: %w", c.absDir(), core.ErrNoDatabase)
	case isMissing:
		return nil
	case err != nil:
		return err
	}
	state.Close()
	_, id, err := readIdentity(c.Dir)
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", c.absDir(), err)
	case id.Buckets != c.Bucket.Count:
		return &core.FixedSettingError{Setting: "bucket.count", Configured: c.Bucket.Count, Existing: id.Buckets}
	case id.Partitions != c.Partition.Count:
		return &core.FixedSettingError{Setting: "partition.count", Configured: c.Partition.Count, Existing: id.Partitions}
	case id.Index() != c.Node.Index && (c.Node.Count > 1 || !id.Placed):
		return fmt.Errorf("node.index is %d, but %s belongs to node %d of its cluster: set node.index and node.count "+
			"as before", c.Node.Index, c.absDir(), id.Index())
	case isRemoved(c.Dir):
		return fmt.Errorf("node %d was removed from its cluster, and %s is not used any more: with an empty directory, "+
			"the machine can join as a new node", id.Index(), c.absDir())
	}
	return nil
}

// readIdentity reads store.state. Unlike [vfs.OpenOS], it creates no directory.
func readIdentity(dir string) (files vfs.FS, id core.Identity, err error) {
	if _, err := os.Stat(dir); err != nil {
		return nil, id, err
	}
	if files, err = vfs.OpenOS(dir); err != nil {
		return nil, id, err
	}
	id, _, err = core.ReadIdentity(files)
	return files, id, err
}

// awaitsUpgrade reports whether a directory has a store that 0.11.0 can open. Its programs may be those of that
// release.
func awaitsUpgrade(dir string) bool {
	_, id, err := readIdentity(dir)
	return err == nil && id.Format < segment.Format8
}

// isRemoved reports whether a directory knows that its node was removed from the cluster.
func isRemoved(dir string) bool {
	files, id, err := readIdentity(dir)
	if err != nil {
		return false
	}
	m, err := core.ReadMap(files, id)
	return err == nil && m.State(id.Index()) == placement.Removed
}
