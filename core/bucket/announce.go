package bucket

import "sierradb/core/segment"

// several says whether the bucket's Raft group has, or had, other voters, to whom this replica has
// made promises. A group of one that grows has a change of members in its log.
func (b *Bucket) several() bool { return b.opts.Voters > 1 || b.grown }

// announce notes in raft.state that the entries first to last will be written. commit is the
// highest commit index that they name.
//
// Other replicas may have committed an entry that this one gets only now. If a later entry of the
// same batch says so, and a crash tears the first one, recovery would take that for corruption. So the
// note must be durable before such a batch is written. It must also be if the note on the disk
// promises entries that are now replaced. Otherwise it only helps to tell corruption from a crash, and
// is worth no sync. A group of one commits nothing that it has not synced, and does without.
func (b *Bucket) announce(first, last, commit uint64) error {
	if !b.several() {
		return nil
	}
	st := b.state.state
	if b.unsynced > 0 {
		// Entries that are replaced may still stand on the disk after a crash, and name commits.
		last = max(last, st.Batch.First+uint64(st.Batch.Count)-1)
	}
	if b.unsynced == 0 || first < b.unsynced {
		b.unsynced = first
	}
	misleads := commit >= b.unsynced || b.unsynced < st.Batch.First
	if misleads {
		b.opts.Hooks.Sometimes("append: announced durably")
	}
	st.Batch = segment.Batch{First: b.unsynced, Count: uint32(last - b.unsynced + 1)}
	return b.state.save(st, misleads)
}
