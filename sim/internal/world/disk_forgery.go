package world

import (
	"bytes"
	"errors"
	"math"
	"slices"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/segment"
	"sierradb/node/replica"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
)

// Forger forges the log of one machine, and checks that the replicas notice exactly that ("D16 divergence").
//
// No fault of the fault model gives a replica another history than the others have, so a drill forges one: a log that
// is intact, and that Raft takes for the same.
type Forger struct {
	*checker.Run
	m *Machine

	forgery *forgery // nil: its logs are those of the other nodes
}

// forgery is what is different in the log of one machine.
type forgery struct {
	bucket    event.BucketID
	first     uint64                   // the first entry that differs
	originals map[uint64]segment.Entry // of the entries that were changed
	isNoticed bool                     // the replica has reported that it has diverged
}

// Forge gives a node that is down the entries of a bucket that it lacks, as another node has them, but for two changes.
// The entry wrong gets another payload. With movesTerm, the term of that entry begins one entry later, if the node
// lacks the beginning.
func (fg *Forger) Forge(from *Machine, id int, wrong uint64, movesTerm bool) {
	m := fg.m
	m.Disk.SetCapacity(0)
	k := fg.Knobs
	s, err := core.Open(m.Disk, core.Options{
		Buckets: k.Buckets, Partitions: k.Partitions, SegmentSize: k.SegmentSize, Node: m.Index,
		Nodes: m.World.Founder.Nodes(),
		Rand:  m.Rand.Fork(22), Owner: "the simulator", Hooks: sameLayout{of: from.Process.Hooks()},
	})
	if err != nil {
		panic("sim: " + err.Error())
	}
	log, err := s.Bucket(event.BucketID(id))
	if err == nil {
		fg.forgery = &forgery{bucket: event.BucketID(id), originals: make(map[uint64]segment.Entry)}
		err = fg.forgery.write(log, from.Served(id), wrong, movesTerm)
	}
	if err = errors.Join(err, s.Close()); err != nil {
		panic("sim: " + err.Error())
	}
	m.Logf("its log of bucket %d is forged from entry %d on", id, fg.forgery.first)
}

// sameLayout are hooks that begin segments where the nodes do, and report nothing.
type sameLayout struct {
	actor.NoHooks
	of actor.Hooks
}

func (h sameLayout) BuggifyFor(site string, key uint64) bool { return h.of.BuggifyFor(site, key) }

func (f *forgery) write(log, source *bucket.Bucket, wrong uint64, movesTerm bool) error {
	st := log.HardState()
	wrongTerm, _ := source.Term(wrong)
	for log.Applied() < source.Applied() {
		e, err := source.Entry(log.Applied() + 1)
		if err != nil {
			return err
		}
		forged := e
		if before, _ := source.Term(e.Index - 1); movesTerm && e.Term == wrongTerm && before < e.Term {
			forged.Term = before
		} else if e.Index == wrong {
			forged.Data = bytes.Clone(e.Data)
			forged.Data[len(e.Data)-1] ^= 1
		}
		if forged.Term != e.Term || e.Index == wrong {
			f.originals[e.Index] = e
			if f.first == 0 {
				f.first = e.Index
			}
		}
		st.Term = max(st.Term, e.Term)
		if err := errors.Join(log.SaveState(st, true), appendDurably(log, forged), log.Apply(forged)); err != nil {
			return err
		}
	}
	st.Commit = log.Applied()
	return log.SaveState(st, true)
}

func appendDurably(log *bucket.Bucket, e segment.Entry) error {
	if err := log.Append([]segment.Entry{e}); err != nil {
		return err
	}
	files, _ := log.Unsynced(nil, nil)
	for _, file := range files {
		if err := file.Sync(); err != nil {
			return err
		}
	}
	return log.NoteSynced()
}

// unforged returns what the other nodes apply in place of an entry. So the model keeps the true history, and refuses
// any reply that shows the forged one.
func (fg *Forger) unforged(f *fact.Applied) *fact.Applied {
	if fg.forgery == nil || fg.forgery.bucket != f.Bucket {
		return f
	}
	original, isForged := fg.forgery.originals[f.Index]
	if !isForged {
		return f
	}
	right := *f
	right.Term = original.Term
	right.Data = original.Data
	return &right
}

// HasNoticedForgery says whether the machine's replica has reported that it has diverged.
func (fg *Forger) HasNoticedForgery() bool { return fg.forgery.isNoticed }

// checkDivergence checks what a replica concludes from its comparisons. Beside a forged log, a true one may be disputed
// until another voter has answered.
func (fg *Forger) checkDivergence(f *replica.Divergence) *model.Violation {
	m, w := fg.m, fg.m.World
	fg.Checked("D16 divergence")
	first := uint64(math.MaxUint64)
	i := slices.IndexFunc(w.Machines, func(o *Machine) bool {
		return o.Forger.forgery != nil && o.Forger.forgery.bucket == f.Bucket
	})
	if i >= 0 {
		first = w.Machines[i].Forger.forgery.first
	}
	isForged := i == m.Index
	switch {
	case f.Entry == 0 && isForged && fg.forgery.isNoticed:
		return model.Violated("D16 divergence", "node %d takes its forged log of bucket %d for right again",
			m.Index, f.Bucket)
	case f.Entry != 0 && (f.Entry != first || f.Diverged && !isForged):
		return model.Violated("D16 divergence", "node %d reports %+v, and the forged log is that of node %d from entry %d on",
			m.Index, *f, i, int64(first))
	case f.Diverged:
		fg.forgery.isNoticed = true
	}
	return nil
}
