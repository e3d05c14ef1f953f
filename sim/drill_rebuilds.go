package sim

import (
	"math"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// These drills take files from a single server that its log can rebuild. Each returns false when the run is over.

// breakTablesOnFullDisk demands that tables of deletions are rebuilt although no new one can be written.
func (w *runner) breakTablesOnFullDisk(c *world.Client) bool {
	return w.breakOnFullDisk(c, func(name string) bool { return strings.HasSuffix(name, deletion.TableExt) })
}

// breakIndexOnFullDisk demands that the reserve has room for the rebuild of an index file.
func (w *runner) breakIndexOnFullDisk(c *world.Client) bool {
	w.Pass(2 * actor.Second) // the reserve is filled
	names := slices.DeleteFunc(w.Machines[0].Disk.Names(), func(name string) bool {
		return !strings.HasSuffix(name, index.Ext) || index.IsTerms(name)
	})
	if len(names) == 0 || w.Knobs.HollowReserve {
		return !w.Over()
	}
	chosen := world.Choose(w.Rand, names...)
	return w.breakOnFullDisk(c, func(name string) bool { return name == chosen })
}

func (w *runner) breakOnFullDisk(c *world.Client, isChosen func(name string) bool) bool {
	m := w.Machines[0]
	m.Faults.FillDisk()
	w.Pass(2 * actor.Second)
	for _, name := range m.Disk.Names() {
		if isChosen(name) {
			m.BadSectors.BreakSectors(name, 0, math.MaxInt64)
		}
	}
	c.Queue = slices.DeleteFunc(readBackRequests(&c.Gen), func(req *world.Request) bool {
		req.NoExcuse = false
		return req.Selection.Kind != event.ScanPartition
	})
	isRebuilt := w.RunClient(c, "D8 liveness", "reading beside unreadable files does not end") &&
		w.Checkers.Files.DemandRebuilds()
	w.emptyDisks()
	return isRebuilt
}

// loseTermsFiles demands that a condition which needs no search with those files is not blamed for a long one.
func (w *runner) loseTermsFiles() bool {
	m := w.Machines[0]
	m.Kill("to lose its terms files")
	for _, name := range m.Disk.Names() {
		if index.IsTerms(name) {
			m.BadSectors.BreakSectors(name, 0, math.MaxInt64)
		}
	}
	m.RebootIn(m.Downtime())
	w.RunUntil(w.Sched.Now()+world.ServeMax, m.Up)
	c := w.AddClient(m.Index)
	unused, _ := world.FilterWith((*model.Filter)(nil), []byte("TAG"), []byte("unused"))
	var claims []*world.Request
	for _, p := range w.Model.Partitions {
		for _, r := range p.Records[:min(len(p.Records), 4)] {
			claims = append(claims, c.Gen.AppendUnless(r.StreamKey(), "", &model.Condition{Filter: unused}))
		}
	}
	c.Queue = slices.Clone(claims)
	w.RunClient(c, "D8 liveness", "appending without terms files does not end")
	for _, req := range claims {
		if req.Code() == "TOOLARGE" {
			w.Violate(model.Violated("D6 rebuild", "%s is answered %s, although no event has its tag", req, req.Reply))
		}
	}
	return !w.Over()
}
