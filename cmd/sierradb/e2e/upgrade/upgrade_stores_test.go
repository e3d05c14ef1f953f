package upgrade

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

// TestUpgrade_StoresGoBack has the last release open each sample after this one has upgraded it and written to it.
func TestUpgrade_StoresGoBack(t *testing.T) {
	last := buildLastRelease(t)
	t.Parallel()
	for _, name := range samplesOfLastRelease {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := unpack(t, name)
			s.start(t, thisRelease)
			s.awaitUpgrade(t)
			s.wantJobs(t)
			e2e.TellNext(t, s.nodes[0], 0)
			s.want = readStore(t, e2e.Connect(t, s.nodes[0]), s.want)
			clearCommitTimes(s.want)
			s.stop(t)
			s.verify(t, last)
			s.start(t, last)
			s.wantContents(t, "with the last release")
			e2e.TellNext(t, s.nodes[0], 1)
		})
	}
}

// TestUpgrade_OldFormat upgrades a cluster that the last release runs in an old format. A new node refuses to start
// and changes nothing, until the operator has sent ECLUSTER UPGRADE.
func TestUpgrade_OldFormat(t *testing.T) {
	last := buildLastRelease(t)
	t.Parallel()
	for _, name := range []string{"cluster-format1", "cluster-format6"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := unpack(t, name)
			s.start(t, last)
			c := rollingCluster{s.nodes}
			c.nodes[0].Stop(t)
			before := filesOf(t, s.dirs[0])
			c.launch(t, 0, thisRelease)
			c.nodes[0].WantEnd(t, 1, "ECLUSTER UPGRADE")
			if !maps.Equal(filesOf(t, s.dirs[0]), before) {
				t.Error("the node that refuses to start has changed its directory")
			}
			c.launch(t, 0, last)
			c.awaitWell(t)

			e2e.Eventually(t, "the store has format 7", func() bool {
				c.nodes[0].ECluster(t, "UPGRADE") // a leader may not have heard from each node yet
				return strings.Contains(c.nodes[0].ECluster(t, ""), "store format 7")
			})
			for node := range c.nodes {
				c.nodes[node].Stop(t)
				c.launch(t, node, thisRelease)
				c.awaitWell(t)
			}
			s.awaitUpgrade(t)
			s.wantContents(t, "after the upgrade")
			s.wantJobs(t)
			s.wantAppends(t)
		})
	}
}

// filesOf returns the contents of all files below a directory, by their names in it.
func filesOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[name] = string(readFile(t, filepath.Join(dir, name)))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}
