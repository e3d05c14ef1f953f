package crashenum

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/slowtest"
	"sierradb/sim/mutants"
	"sierradb/vfs"
)

// upgradeExplorer visits the crash states of the first start on a sample: the raise of store.state, the replay of the
// journal, and all upkeep that follows, until the index files and the snapshots of deletions have the present format.
type upgradeExplorer struct {
	*explorer
	*sample
	every int // the process dies at every so many of the points within a write or after the start
	seen  int
	ends  map[vfs.Digest]bool // disks after the upgrade that are verified
}

func exploreUpgrade(s *sample, every, crashes int) Result {
	return Run(Script{Name: "upgrade", explore: func(x *explorer) {
		u := &upgradeExplorer{explorer: x, sample: s, every: every, ends: map[vfs.Digest]bool{}}
		u.upgrade(s.disk.Clone(), crashes, true)
	}}, slowtest.LongSize(Depth{Parts: 8, Samples: 20}, Quick))
}

func (x *upgradeExplorer) check(property string, err error) {
	if err != nil {
		x.violate(property, "%v", err)
	}
}

// upgrade starts on a disk, which it takes over, and finishes the upgrade. crashes is how many starts in a row are
// crashed. Only the first of them is also crashed in the upkeep after the start.
func (x *upgradeExplorer) upgrade(disk *vfs.Mem, crashes int, isFirst bool) {
	x.result.Recoveries++
	in, hasStarted := vfs.All(), false
	if crashes > 0 {
		in = &crashInjector{disk: disk, guaranteesFixed: true, point: func(c *vfs.Mem, what func() string) {
			// Power cuts tear writes, too. A death in the middle of one is added only where it can matter.
			isTorn := strings.Contains(what(), " bytes of ")
			switch {
			case isTorn && (!isFirst || strings.Contains(what(), vfs.TempSuffix)):
			case !hasStarted && !isTorn:
				x.die(c, crashes-1, what)
			case !hasStarted || isFirst:
				x.seen++
				if x.seen%x.every == 0 {
					x.die(c, 0, what)
				}
			}
		}}
	}
	store, err := x.sample.open(vfs.Inject(disk, in))
	x.check("D8 starts on every disk", err)
	hasStarted = true
	r, err := applyAll(store)
	x.check("D8 starts on every disk", err)
	x.check("the start finds all data", errors.Join(r.commit(), x.compare(r)))
	x.check("the upgrade ends", r.upkeep())
	x.check("the upgrade keeps all data", x.compare(r))
	x.check("the upgrade ends", errors.Join(r.checkUpgraded(disk), r.Close()))
	x.checkEnd(disk)
}

// die lets the process die with this disk. The next one finds everything that was written, or what a power cut has
// left. It is crashed only in the first case, because only then does it inherit unsynced writes.
func (x *upgradeExplorer) die(disk *vfs.Mem, crashes int, what func() string) {
	if !visit(&x.points, stateKey{disk: disk.Digest()}, crashes) {
		return
	}
	x.result.Points++
	x.push(func() string { return "the process dies " + what() })
	defer x.pop()
	x.resume(disk.Clone(), crashes)
	x.cuts(disk, func(cut *vfs.Mem) { x.resume(cut, 0) })
}

func (x *upgradeExplorer) resume(disk *vfs.Mem, crashes int) {
	if visit(&x.states, stateKey{disk: disk.Digest()}, crashes) {
		x.result.States++
		x.check("the format comes first", checkFormat(disk))
		x.upgrade(disk, crashes, false)
	}
}

// checkEnd verifies an upgraded disk after a power cut.
func (x *upgradeExplorer) checkEnd(disk *vfs.Mem) {
	disk.CutKeeping(func(int) bool { return false })
	if x.ends[disk.Digest()] {
		return
	}
	x.ends[disk.Digest()] = true
	x.result.Recovered++
	id, _, err := core.ReadIdentity(disk)
	if err != nil || id.Format != segment.FormatMin {
		x.violate("the upgrade ends", "the store has format %d: %v", id.Format, err)
	}
	for b := range event.BucketID(id.Buckets) {
		if r, err := inspect.Verify(disk, id, b, nil); err != nil || len(r.Corruption) > 0 {
			x.violate("D6 no false damage", "verify finds %v, %v", r.Corruption, err)
		}
	}
}

const newDeletionsMagic = "SIERRADE"

// checkFormat demands that an older release refuses a store that has a file which it can't read.
func checkFormat(disk *vfs.Mem) error {
	id, _, err := core.ReadIdentity(disk)
	if err != nil || id.Format >= segment.FormatMin {
		return err
	}
	for _, name := range disk.Names() {
		data, _ := disk.ReadFile(name)
		if index.IsTerms(name) || path.Ext(name) == deletion.TableExt || bytes.HasPrefix(data, []byte(newDeletionsMagic)) {
			return fmt.Errorf("a store of format %d has %s", id.Format, name)
		}
	}
	return nil
}

// checkUpgraded demands that no file of an older format, and no unfinished one, is left.
func (r *running) checkUpgraded(disk *vfs.Mem) error {
	if n := r.oldIndexFiles(); n > 0 {
		return fmt.Errorf("%d old index files are left", n)
	}
	for i, b := range r.buckets {
		name := path.Join(core.BucketDir(event.BucketID(i)), bucket.DeletionsName)
		if data, _ := disk.ReadFile(name); b.RecordCount() > 0 && !bytes.HasPrefix(data, []byte(newDeletionsMagic)) {
			return fmt.Errorf("%s begins with %.8q", name, data)
		}
	}
	for _, name := range disk.Names() {
		if strings.HasSuffix(name, vfs.TempSuffix) || name == "journal" {
			return fmt.Errorf("%s is left", name)
		}
	}
	return nil
}

// TestUpgrade_CrashStates crashes the upgrade of each older sample. The usual run takes the one with a journal, and
// skips most points of the upkeep.
func TestUpgrade_CrashStates(t *testing.T) {
	slowtest.Skip(t)
	all := []string{
		"format4/data", "cluster-format1/node2", "format1/data", "format2/data", "format3/data", "format5/data",
		"format6/data", "cluster-format6/node0",
	}
	for _, name := range slowtest.LongSize(all, all[:1]) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := exploreUpgrade(loadSample(t, name), slowtest.LongSize(1, 7), slowtest.LongSize(2, 1))
			if r.Violation != nil {
				t.Fatal(r.Violation)
			}
			t.Logf("%+v", r)
		})
	}
}

func TestMutants_Upgrade(t *testing.T) {
	for bug, name := range map[string]string{
		"upgrade-forgets-journal": "format4/data", "upgrade-not-saved": "format3/data",
	} {
		t.Run(bug, func(t *testing.T) {
			mutants.Plant(t, bug)
			r := exploreUpgrade(loadSample(t, name), 11, 1)
			if r.Violation == nil {
				t.Fatalf("it was not found in %d states", r.States)
			}
			t.Logf("%d states: %v", r.States, r.Violation)
		})
	}
}
