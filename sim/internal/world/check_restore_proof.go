package world

import (
	"errors"
	"fmt"
	"slices"

	"sierradb/commands/resp3"
	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/completeness"
	"sierradb/sim/internal/model"
	"sierradb/vfs"
)

// An operator proves a restore with the ends of the old nodes, and later prunes the old archive. Both proofs must fail
// if the restored store lacks a change of a client, and only then.

// checkEndsOfNodes demands that the ends of the nodes prove a restore from their directories.
func (c *revisionCheck) checkEndsOfNodes(restored *vfs.Mem) error {
	if c.points != nil {
		return nil // an archive has no ends
	}
	var nodes []vfs.FS
	for _, s := range c.sources {
		nodes = append(nodes, s.FS)
	}
	err := proveRestore(restored, nodes...)
	if errors.Is(err, completeness.ErrIncomplete) {
		c.Counters.Add("ends without a majority", 1)
		return nil
	}
	for b := 0; err != nil && b < len(c.Model.Buckets); b++ {
		if slices.ContainsFunc(c.Machines, func(m *Machine) bool {
			return m.Disk.WasCorrupt(b) || m.Disk.LogWasCorrupt(b)
		}) && c.Excuse("files beside corruption") {
			return nil
		}
	}
	return err
}

func proveRestore(restored vfs.FS, nodes ...vfs.FS) error {
	var id core.Identity
	var all []completeness.Directory
	for _, fs := range append(nodes, restored) {
		var err error
		if id, _, err = core.ReadIdentity(fs); err != nil {
			return err
		}
		d, err := completeness.Read(fs, id)
		if err != nil {
			return err
		}
		all = append(all, d)
	}
	return completeness.Prove(restored, id, all[len(nodes)], all[:len(nodes)])
}

// A lateRequest reaches the old store after the source of the restore was taken.
type lateRequest struct {
	words    []string
	isChange bool
}

// prepareLateRequest sets policies that the paused server does not apply yet, and draws a request. It returns false if
// the store has too many policies.
func (c *revisionCheck) prepareLateRequest(s *sideServer) (_ lateRequest, ok bool) {
	var id string
	for _, stream := range []string{"proof-long", "proof-long", "proof-long", "proof-old", "proof-young"} {
		id = FieldText(s.do("EAPPEND", stream, "Noted"), "event_id")
	}
	for _, policy := range [][]string{
		{"EKEEP", Choose(c.rand, "PREFIX", "STREAM"), "proof-long", "MAXLEN", "2", "FORCE"},
		{"EKEEP", "STREAM", "proof-old", "MAXAGE", "1000", "FORCE"},
		{"EKEEP", "STREAM", "proof-young", "MAXAGE", "86400000000", "FORCE"},
	} {
		if s.do(policy...).Kind == resp3.KindError {
			return lateRequest{}, false
		}
	}
	requests := []lateRequest{
		{[]string{"PING"}, false},
		{[]string{"ETRIM", "proof-long", "MAXLEN", "2"}, false},
		{[]string{"ETRIM", "proof-long", "MAXLEN", "2", "ERASE"}, true},
		{[]string{"EERASE", id}, true},
		{[]string{"EKEEP", "STREAM", "proof-young", "MAXLEN", "5", "FORCE"}, true},
		{[]string{"EGROUP", "CREATE", "proof", "FROM", "0", "PREFIX", "proof-"}, true},
		{[]string{"EAPPEND", "proof-long", "Late"}, true},
	}
	hasWiderPolicy := func(b *model.BucketLog) bool {
		return slices.ContainsFunc(b.RulesNow(), func(r event.Rule) bool { return model.LimitsStream(r, "proof-") })
	}
	if !slices.ContainsFunc(c.Model.Buckets, hasWiderPolicy) {
		requests = append(requests, lateRequest{[]string{"ETRIM", "proof-long", "MAXLEN", "1"}, true},
			lateRequest{[]string{"ETRIM", "proof-young", "MAXLEN", "0"}, true})
	}
	if c.rand.Chance(1, 4) {
		requests = requests[:2] // so that both directions are checked about as often
	}
	return Choose(c.rand, requests...), true
}

// checkProofs takes the source of a restore from a store, which then applies its policies and gets one more request.
func (c *revisionCheck) checkProofs() *model.Violation {
	c.Checked("D6 proof")
	r := &splitCheck{revisionCheck: c, wall: max(c.Time.LatestTime(), 1)}
	old, err := r.restore(c.sources, backup.PlanOptions{})
	if err == nil {
		err = c.checkEndsOfNodes(old)
	}
	if err != nil {
		return model.Violated("D6 proof", "a restore that has all entries is not proved: %v", err)
	}
	var late lateRequest
	var ok bool
	old = r.serve(old, paused, func(s *sideServer) { late, ok = c.prepareLateRequest(s) })
	source := old.Clone()
	old = r.serve(old, enforcing, func(s *sideServer) {
		s.pass(Choose(c.rand, 0, 3*actor.Second))
		ok = ok && s.do(late.words...).Kind != resp3.KindError
	})
	if !ok || c.Over() {
		return nil
	}
	if err := r.compareProofs(old, source, late.isChange); err != nil && !c.Over() {
		return model.Violated("D6 proof", "the source of a restore lacks %q: %v", late.words, err)
	}
	return nil
}

// serve runs a server on a disk, and returns what that leaves.
func (c *splitCheck) serve(disk *vfs.Mem, mode retentionMode, use func(*sideServer)) *vfs.Mem {
	s := c.startSideServer("the server of a proof", disk, c.rand.Uint64(), c.wall, mode)
	defer s.sched.Close()
	use(s)
	s.pass(200 * actor.Millisecond)
	c.wall = s.process.Wall()
	return disk.Clone()
}

// compareProofs restores or splits the source, and compares both proofs with the truth. A server that runs before or
// after the restore gives other entries the indexes of the missing ones.
func (c *splitCheck) compareProofs(old, source *vfs.Mem, lacksChange bool) error {
	lacking, err := c.countLacking(old, source)
	if err != nil {
		return err
	}
	if c.rand.Chance(1, 2) {
		source = c.serve(source, enforcing, func(s *sideServer) { s.pass(3 * actor.Second) })
		source = c.serve(source, paused, func(*sideServer) {})
	}
	var o backup.PlanOptions
	// A split leaves out a policy that only some buckets have, and says so.
	hasOwnPolicy := func(b *model.BucketLog) bool { return !isSameSet(b.RulesNow(), c.commonRules()) }
	maySplit := 2*c.Knobs.Buckets <= c.Model.PartitionCount && !slices.ContainsFunc(c.Model.Buckets, hasOwnPolicy)
	if maySplit && c.rand.Chance(1, 2) {
		o.Buckets = 2 * c.Knobs.Buckets
	}
	restored, err := c.restore([]backup.Source{{FS: source}}, o)
	if err != nil {
		return err
	}
	if c.rand.Chance(1, 2) {
		restored = c.serve(restored, paused, func(*sideServer) {})
	}
	if err := proveRestore(restored, old); (err != nil) != lacksChange {
		return fmt.Errorf("the proof by the ends gives %v", err)
	}
	id, _, err := core.ReadIdentity(restored)
	if err == nil {
		err = lacking.LeaveOutRepeated(restored, id)
	}
	if err == nil && (lacking.Events+lacking.Changes > 0) != lacksChange {
		err = fmt.Errorf("prune counts %d events and %d other changes", lacking.Events, lacking.Changes)
	}
	c.Counters.Add(fmt.Sprintf("proofs of a restore that lacks a change: %t", lacksChange), 1)
	return err
}

// countLacking gives the entries that only the old store has to the proof of prune.
func (c *revisionCheck) countLacking(old, source *vfs.Mem) (l completeness.Lacking, _ error) {
	all, oldErr := openRestored(old.Clone())
	kept, err := openRestored(source.Clone())
	if err := errors.Join(oldErr, err); err != nil {
		return l, err
	}
	for b, log := range all {
		for _, f := range log.frames[len(kept[b].frames):] {
			l.Add(&f.entry, c.Model.PartitionCount)
		}
	}
	return l, nil
}
