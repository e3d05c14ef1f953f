package bucket

import (
	"math"

	"sierradb/core/segment"
	"sierradb/internal/base/deferred"
)

// BackupBatch is the count of a batch that a backup is appending to its target. Unlike any other batch
// note, it does not show that the bucket has had other voters.
const BackupBatch = math.MaxUint32

// replicated says whether the bucket's Raft group has, or had, other voters, who rely on what this replica has
// confirmed. If a group of one voter has grown, its log has a change of members.
func (b *Bucket) replicated() bool { return b.opts.Voters > 1 || b.grown }

// announce writes the batch note: it notes in raft.state that the entries first to last are about to be written. commit
// is the highest commit index that these entries name.
//
// Other replicas may have committed an entry that this replica receives only now. If a later entry of the same batch
// says so, and a crash tears the earlier entry, recovery would mistake the tear for corruption. So the note must be
// durable before such a batch is written. The note must also be durable if the old note on the disk vouches for entries
// that are now replaced. In all other cases the note only helps to tell corruption from a crash, and is not worth a
// sync. A single voter commits nothing that it has not synced, and needs no note.
func (b *Bucket) announce(first, last, commit uint64) error {
	if !b.replicated() {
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
	batch := segment.Batch{First: b.unsynced, Count: uint32(last - b.unsynced + 1)}
	if batch == b.announced && batch == st.Batch {
		return nil
	}
	st.Batch = batch
	if !misleads {
		return b.state.write(st)
	}
	return b.announceDurably(st)
}

func (b *Bucket) announceDurably(st segment.State) error {
	b.opts.Hooks.Sometimes("append: announced durably")
	return deferred.Then(b.syncState(st, (*stateFile).save), func(err error) error {
		if err == nil {
			b.announced = st.Batch
		}
		return err
	})
}
