package crashenum

import (
	"errors"
	"fmt"

	"sierradb/vfs"
)

// explorer walks over the crash states of one script.
type explorer struct {
	depth  Depth
	system system
	result Result
	lives  bool // each start changes the disk, since it counts the lives of a node of a cluster

	points         map[stateKey]int // visited, with how many more recoveries were to be crashed
	states         map[stateKey]int
	recoveredDisks map[[2]vfs.Digest]bool // disks after recovery, with what it found
	path           []func() string        // how the present state came to be
}

// stateKey is a disk together with what it has to hold.
type stateKey struct {
	disk      vfs.Digest
	guarantee int
}

// visit notes a state and returns whether it is new at this depth.
func visit(m *map[stateKey]int, k stateKey, depth int) bool {
	if *m == nil {
		*m = make(map[stateKey]int)
	}
	if old, ok := (*m)[k]; ok && old >= depth {
		return false
	}
	(*m)[k] = depth
	return true
}

func (x *explorer) push(step func() string) { x.path = append(x.path, step) }

func (x *explorer) pop() { x.path = x.path[:len(x.path)-1] }

// point lets the process die with this disk, which it takes over, and starts the next
// one: with everything that was written, and after each power cut. depth is how many
// recoveries in a row are crashed.
func (x *explorer) point(disk *vfs.Mem, g *guarantee, depth int, step func() string) {
	if !visit(&x.points, stateKey{disk.Digest(), g.number}, depth) {
		return
	}
	x.result.Points++
	x.push(step)
	defer x.pop()
	x.push(func() string { return "the process dies" })
	x.recover(disk.Clone(), g, depth)
	x.pop()
	x.cuts(disk, func(cut *vfs.Mem) { x.recover(cut, g, depth) })
}

// cuts calls f with the disk after each power cut. Disks may repeat.
func (x *explorer) cuts(disk *vfs.Mem, f func(*vfs.Mem)) {
	parts := disk.Parts()
	x.result.PartsMax = max(x.result.PartsMax, len(parts))
	var kept []bool
	x.push(func() string { return describe(parts, kept) })
	defer x.pop()
	how := subsets(parts, x.depth, func(keep []bool) {
		kept = keep
		cut := disk.Clone()
		cut.CutParts(parts, func(i int) bool { return keep[i] })
		f(cut)
	})
	switch how {
	case allParts:
		x.result.Whole++
	case byOperation:
		x.result.ByOperation++
	case sampled:
		x.result.Sampled++
	}
}

// recover starts the next process on a disk, which it takes over.
func (x *explorer) recover(disk *vfs.Mem, g *guarantee, depth int) {
	if !visit(&x.states, stateKey{disk.Digest(), g.number}, depth) {
		return
	}
	x.result.States++
	before := disk.Image()
	in := vfs.All()
	if depth > 0 {
		in = &crashInjector{disk: disk, guaranteesFixed: true, point: func(c *vfs.Mem, what func() string) {
			x.point(c, g, depth-1, func() string { return "recovery dies " + what() })
		}}
	}
	r := x.open(disk, in, g, 2)
	if r == nil {
		x.checkUnchanged(disk, before, g)
		return
	}
	x.check(r, g)
	disk.Kill()
	end := [2]vfs.Digest{disk.Digest(), r.digest()}
	if x.recoveredDisks[end] {
		return
	}
	if x.recoveredDisks == nil {
		x.recoveredDisks = make(map[[2]vfs.Digest]bool)
	}
	x.recoveredDisks[end] = true
	x.result.Recovered++
	x.recoverAgain(disk, r)
	x.push(func() string { return "recovery ends, and the bucket goes on" })
	x.useAfterRecovery(disk, r)
	x.pop()
}

// open recovers. It returns nil for corruption that the script made; any other corruption is a
// violation.
func (x *explorer) open(disk *vfs.Mem, in vfs.Injector, g *guarantee, seed uint64) *recovered {
	x.result.Recoveries++
	r, err := openAndRead(x.system, vfs.Inject(disk, in), seed)
	if g.full && errors.Is(err, vfs.ErrNoSpace) {
		// A full disk may prevent a start, but nothing is lost.
		disk.Kill()
		disk.SetCapacity(0)
		x.result.Recoveries++
		r, err = openAndRead(x.system, vfs.Inject(disk, in), seed)
	}
	switch {
	case g.corrupt != "" && err == nil:
		x.violate("D6 damage is reported", "%s was damaged, and recovery found %v", g.corrupt, r)
	case g.corrupt != "" && isCorruption(err):
		return nil
	case isCorruption(err):
		x.violate("D6 no false damage", "%v", err)
	case err != nil:
		x.violate("D8 starts on every disk", "%v", err)
	}
	return r
}

// checkUnchanged demands that recovery changed nothing on a disk whose corruption it
// reported.
func (x *explorer) checkUnchanged(disk *vfs.Mem, before vfs.Digest, g *guarantee) {
	disk.Kill()
	if disk.Image() != before {
		x.violate("D6 damage is left alone", "recovery changed the disk although it reported damage of %s", g.corrupt)
	}
}

// recoverAgain recovers again from what a recovery left, after the death of the process
// and after each power cut. It must find the same, and change nothing if nothing was
// lost.
func (x *explorer) recoverAgain(disk *vfs.Mem, want *recovered) {
	digest := want.digest()
	same := func(d *vfs.Mem, how string) {
		if r := x.open(d, vfs.All(), &guarantee{full: true}, 3); r.digest() != digest {
			x.violate("recovery is idempotent", "%s finds other things than the first: %v, and before %v", how, r, want)
		}
		d.Kill()
	}
	c := disk.Clone()
	same(c, "a second recovery")
	if !x.lives && c.Image() != disk.Image() {
		x.violate("recovery is idempotent", "a second recovery changed what the first left")
	}
	x.push(func() string { return "recovery ends" })
	defer x.pop()
	done := make(map[vfs.Digest]bool)
	x.cuts(disk, func(cut *vfs.Mem) {
		if d := cut.Digest(); !done[d] {
			done[d] = true
			same(cut, "a recovery after a power cut that followed the first")
		}
	})
}

// crashInjector hands out copies of the disk before, in and after each operation that
// can change it.
type crashInjector struct {
	disk            *vfs.Mem
	point           func(disk *vfs.Mem, what func() string)
	before          *vfs.Mem
	guaranteesFixed bool // guarantees don't change, so the disk before an operation is that after the last one
	begun           bool
}

func (t *crashInjector) Before(op vfs.Op) vfs.Verdict {
	if !changes(op.Kind) {
		return vfs.Verdict{}
	}
	if op.Kind == vfs.OpWrite {
		t.before = t.disk.Clone()
	}
	if !t.guaranteesFixed || !t.begun {
		t.begun = true
		t.point(t.disk.Clone(), func() string { return "before " + op.String() })
	}
	return vfs.Verdict{}
}

func (t *crashInjector) After(op vfs.Op) {
	if !changes(op.Kind) {
		return
	}
	if op.Kind == vfs.OpWrite {
		t.tearWrite(op)
	}
	t.point(t.disk.Clone(), func() string { return "after " + op.String() })
}

// tearWrite hands out the disks that a write leaves which is cut off: at each sector
// and at some odd lengths.
func (t *crashInjector) tearWrite(op vfs.Op) {
	all, err := t.disk.ReadFile(op.Name)
	if err != nil {
		panic(fmt.Sprintf("crashenum: %v", err))
	}
	if op.Offset >= int64(len(all)) {
		return // nothing was written
	}
	data := all[op.Offset:min(op.Offset+int64(op.Size), int64(len(all)))]
	for _, n := range tears(op.Offset, len(data)) {
		c := t.before.Clone()
		f, err := c.Open(op.Name, vfs.Write)
		if err != nil {
			panic(fmt.Sprintf("crashenum: %v", err))
		}
		if _, err := f.WriteAt(data[:n], op.Offset); err != nil {
			panic(fmt.Sprintf("crashenum: %v", err))
		}
		c.Kill()
		t.point(c, func() string { return fmt.Sprintf("after %d bytes of %v", n, op) })
	}
}

// tears are the lengths at which a write of n bytes at off is cut off.
func tears(off int64, n int) []int {
	var at []int
	add := func(k int) {
		if k > 0 && k < n && (len(at) == 0 || k > at[len(at)-1]) {
			at = append(at, k)
		}
	}
	add(1)
	add(n / 3)
	for k := int(512 - off%512); k < n; k += 512 {
		add(k)
	}
	add(n - 1)
	return at
}
