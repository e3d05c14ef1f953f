package world

import (
	"sierradb/core/deletion"
	"sierradb/core/status"
	"sierradb/sim/internal/model"
)

// The archive gives two proofs (rule D15 erased): one for all deletions, and one for the erasures alone.

type claimKind int

const (
	ofAllDeletions claimKind = iota
	ofErasures
	claimKinds
)

func (k claimKind) String() string { return [...]string{"deletions", "erasures"}[k] }

// deleters returns the records of this kind that have deleted an event.
func (k claimKind) deleters(r *model.Record) [2]model.Deleter {
	if k == ofErasures {
		return [2]model.Deleter{r.Erasure()}
	}
	return [2]model.Deleter{r.Erased, r.Trimmed}
}

// claim is how far a proof has got in one log.
type claim struct {
	proved model.Deleter // no object may have what the entries up to this one have deleted
	mark   deletion.Mark // of the last proof
}

// checkProofs checks what a node is told about the deletions that have reached the archive.
func (ck *ArchiveChecker) checkProofs(state *status.ArchiveState) *model.Violation {
	for b, proof := range state.Proofs {
		for kind, mark := range [claimKinds]uint64{ofAllDeletions: proof.Clean, ofErasures: proof.Erased} {
			if mark == 0 {
				continue
			}
			l := ck.directoryOf(state.Directory + "/").logs[b]
			if v := ck.checkMark(l, claimKind(kind), deletion.Mark(mark)); v != nil {
				return v
			}
		}
	}
	return nil
}

func (ck *ArchiveChecker) checkMark(l *archivedLog, kind claimKind, mark deletion.Mark) *model.Violation {
	if mark <= l.claims[kind].mark {
		return nil
	}
	l.claims[kind].mark = mark
	var last *archivedFrame
	for _, f := range l.sent {
		if f.mark <= mark && (last == nil || f.Index > last.Index) {
			last = f
		}
	}
	if last == nil || !ck.isInModel(l, last) {
		return nil
	}
	if last.Index > l.saved {
		return model.Violated("D15 erased", "a node is told that the archive is done with the %s up to entry %d of "+
			"bucket %d, which no point has", kind, last.Index, l.bucket)
	}
	return ck.checkProved(l, kind, model.Deleter{Entry: last.Index, Step: last.step})
}

// CheckDone checks what a reply to EDELETED says about the archive.
func (a *Archive) CheckDone(req *Request) *model.Violation {
	if a == nil {
		return nil
	}
	return a.Checker.checkDone(req)
}

func (ck *ArchiveChecker) checkDone(req *Request) *model.Violation {
	if v := ck.checkReplied(req, ofAllDeletions, "backup"); v != nil || !req.Deletion.PurgesErased {
		return v
	}
	return ck.checkReplied(req, ofErasures, "erased")
}

// checkReplied checks the two fields of a reply whose names begin with a word.
func (ck *ArchiveChecker) checkReplied(req *Request, kind claimKind, word string) *model.Violation {
	isDone := FieldBool(&req.Reply, word+"_done")
	if isDone != (FieldText(&req.Reply, word+"_reason") == "") {
		return model.Violated("replies", "%s is answered %s, expected a reason exactly if the archive is not done", req,
			&req.Reply)
	}
	if !isDone || ck.Model.SkipsAfterLoss() {
		return nil
	}
	ck.Counters.Add(kind.String()+" proved in the archive", 1)
	for b, entry := range req.Deletion.UpTo {
		if entry == 0 {
			continue
		}
		upTo := model.Deleter{Entry: entry, Step: ck.Model.Buckets[b].Entries[entry-1].Step}
		var saved uint64
		for _, d := range ck.directories {
			saved = max(saved, d.logs[b].saved)
			if v := ck.checkProved(d.logs[b], kind, upTo); v != nil {
				return v
			}
		}
		if saved < entry {
			return model.Violated("D15 erased", "%s is answered %s, and no point has entry %d of bucket %d", req, &req.Reply,
				entry, b)
		}
	}
	return nil
}

// checkProved checks the claim that no object of a log has or will get what was deleted up to an entry.
func (ck *ArchiveChecker) checkProved(l *archivedLog, kind claimKind, upTo model.Deleter) *model.Violation {
	ck.Checked("D15 erased")
	if upTo.Entry <= l.claims[kind].proved.Entry {
		return nil
	}
	l.claims[kind].proved = upTo
	if !ck.Knobs.Deletes() {
		return nil
	}
	for _, name := range ck.a.names() {
		if o := ck.a.objects[name]; o.log == l {
			if v := checkClean(name, o); v != nil {
				return v
			}
		}
	}
	for _, old := range ck.a.versions {
		if old.log == l {
			if v := checkClean("an old version of "+old.Name, old.object); v != nil {
				return v
			}
		}
	}
	return nil
}

// checkClean checks that an object has nothing whose deletion is proved.
func checkClean(name string, o *object) *model.Violation {
	for _, r := range o.content {
		for kind := range claimKinds {
			proved := o.log.claims[kind].proved
			for _, by := range kind.deleters(r) {
				if by.Holds() && by.Entry <= proved.Entry && by.Step <= proved.Step {
					return model.Violated("D15 erased", "the archive is said to be done with the %s up to entry %d of "+
						"bucket %d, but %s has %s, which entry %d has deleted", kind, proved.Entry, o.log.bucket, name, r, by.Entry)
				}
			}
		}
	}
	return nil
}
