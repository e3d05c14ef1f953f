package main

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/journal"
	"sierradb/dev/chaos/internal/replay"
	"sierradb/dev/chaos/internal/strace"
	"sierradb/vfs"
)

// A powerCut is the moment at which all nodes lose power, with the disks that this leaves.
type powerCut struct {
	step    int    // the last one that has happened
	dir     string // has the data directories
	reports []vfs.CutReport
}

// cutModes are drawn for each disk. They mostly lose something.
var cutModes = []vfs.CutMode{
	vfs.CutLosesAll, vfs.CutLosesAll, vfs.CutKeepsSubset, vfs.CutKeepsSubset, vfs.CutKeepsSubset, vfs.CutKeepsPrefix,
	vfs.CutKeepsLast, vfs.CutKeepsAll,
}

// replay goes through the trace. It wants each event durable on a majority before a client is sent it, and hands
// the power cuts to judge.
func (rec *recording) replay(judge func(*powerCut)) error {
	var disks []*replay.Disk
	var durable []map[uuid.UUID]bool // by node: the events that a sync has covered
	for _, s := range rec.cluster.servers {
		disks = append(disks, replay.NewDisk(s.dir))
		durable = append(durable, make(map[uuid.UUID]bool))
	}
	shownBy := make(map[int][]uuid.UUID)
	for id, step := range rec.shown {
		shownBy[step] = append(shownBy[step], id)
	}
	moments := rec.moments(disks)
	var early []string
	for i, step := range rec.steps {
		for node, disk := range disks {
			synced, err := disk.Apply(step)
			if err != nil {
				return fmt.Errorf("%s: %w", rec.tracePath(), err)
			}
			if synced == "" {
				continue
			}
			for _, content := range disk.Durable(synced) {
				replay.Find(content, rec.shown, func(id uuid.UUID) { durable[node][id] = true })
			}
		}
		for _, id := range shownBy[i] {
			if n := nodesWith(durable, id); n < rec.quorum() {
				early = append(early, fmt.Sprintf("event %s is durable on %d of %d nodes at %s", id, n, len(disks), step))
			}
		}
		for ; len(moments) > 0 && moments[0] == i && rec.ctx.Err() == nil; moments = moments[1:] {
			c, err := rec.cutDisks(disks, i)
			if err != nil {
				return err
			}
			judge(c)
		}
	}
	if len(early) > 0 {
		rec.violate("%d events were sent to clients before their syncs had ended: %s", len(early), early[0])
	}
	rec.countFiles()
	var differences error
	for _, disk := range disks {
		differences = errors.Join(differences, disk.Compare())
	}
	return differences
}

// quorum is on how many nodes an event must be durable. A bucket has at most three replicas by default.
func (rec *recording) quorum() int { return min(rec.nodes, 3)/2 + 1 }

func nodesWith(durable []map[uuid.UUID]bool, id uuid.UUID) (nodes int) {
	for _, events := range durable {
		if events[id] {
			nodes++
		}
	}
	return nodes
}

// moments draws the steps after which the power is cut, in ascending order, from the first reply with an event on. It
// first draws a kind of call and file, since nearly all steps are writes and syncs of logs. The power is cut just
// before or just after the end of such a call.
func (rec *recording) moments(disks []*replay.Disk) []int {
	const reply = "reply"
	byKind := map[string][]int{reply: slices.Sorted(maps.Values(rec.shown))}
	if len(rec.shown) == 0 {
		byKind[reply] = []int{len(rec.steps) - 1}
	}
	for i := byKind[reply][0]; i < len(rec.steps); i++ {
		step := rec.steps[i]
		concerns := func(d *replay.Disk) bool { return d.Concerns(step.Call) }
		if step.Ends && changesDisk(step.Call) && slices.ContainsFunc(disks, concerns) {
			kind := fmt.Sprint(step.Name, fileKind(step.Call), step.Failed())
			byKind[kind] = append(byKind[kind], i-1, i)
		}
	}
	kinds := slices.Sorted(maps.Keys(byKind))
	var moments []int
	for range rec.cuts {
		kind := kinds[rec.rand.IntN(len(kinds))]
		if rec.rand.IntN(4) == 0 {
			kind = reply
		}
		moments = append(moments, pick(rec.rand, byKind[kind]))
	}
	slices.Sort(moments)
	return moments
}

// changesDisk says whether a call changes what a power cut can leave.
func changesDisk(c *strace.Call) bool {
	changes := c.Name != "close" && c.Name != "mmap" && (c.Name != "openat" || c.Arg(2).Has("O_CREAT"))
	return replay.IsSync(c) || changes && c.Succeeded()
}

// fileKind returns the name of the file of a call without its numbers, which is "" for the directory of a bucket. For
// a rename, that is the new name.
func fileKind(c *strace.Call) string {
	name := c.Arg(0).Target()
	switch c.Name {
	case "openat", "mkdirat", "unlinkat":
		name = string(c.Arg(1))
	case "renameat", "renameat2":
		name = string(c.Arg(3))
	}
	return strings.Trim(path.Base(name), `0123456789-"`)
}

// countFiles counts what shows that the recording has reached more than appends to one segment.
func (rec *recording) countFiles() {
	for _, step := range rec.steps {
		if !step.Ends {
			continue
		}
		kind, renames := fileKind(step.Call), strings.HasPrefix(step.Name, "rename")
		switch {
		case replay.IsSync(step.Call) && step.Failed():
			rec.counts[failedSyncs]++
		case !step.Succeeded():
		case step.Name == "openat" && kind == ".seg" && step.Arg(2).Has("O_CREAT") && !isFirstSegment(step.Arg(1)):
			rec.counts[newSegments]++
		case renames && kind == ".idx":
			rec.counts[indexFiles]++
		case renames && kind == ".seg":
			rec.counts[compactions]++
		case step.Name == "openat" && kind == journal.Name && step.Arg(2).Has("O_RDWR") && !step.Arg(2).Has("O_CREAT"):
			rec.counts[journalReuses]++ // each new generation is begun through a handle of its own
		}
	}
}

func isFirstSegment(name strace.Value) bool {
	return strings.HasSuffix(string(name), `/0000000001.seg"`)
}

// cutDisks writes the data directories that a power cut leaves now.
func (rec *recording) cutDisks(disks []*replay.Disk, step int) (*powerCut, error) {
	rec.counts[powerCutsMade]++
	number := rec.counts[powerCutsMade]
	c := &powerCut{step: step, dir: filepath.Join(rec.dir, fmt.Sprint("cut", number))}
	for node, disk := range disks {
		mode, seed := cutModes[rec.rand.IntN(len(cutModes))], rec.rand.Uint64()
		var report vfs.CutReport
		// The servers change their directories, so a second set stays as the power cut has left it.
		for _, dir := range []string{c.dir, filepath.Join(c.dir, "untouched")} {
			var err error
			if report, err = disk.Cut(nodeDir(dir, node), mode, rand.New(rand.NewPCG(seed, 0))); err != nil {
				return nil, err
			}
		}
		c.reports = append(c.reports, report)
		rec.counts[lostSectors] += report.LostSectors
		rec.counts[tornSectors] += report.TornSectors
		rec.counts[keptSectors] += report.KeptSectors
		rec.counts[lostNames] += report.LostNames
		rec.counts[keptNames] += report.KeptNames
	}
	return c, nil
}
