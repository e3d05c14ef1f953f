package model

import "sierradb/core/deletion"

// An erasure is EERASE, or ETRIM with ERASE. No restore undoes it, so it may leave the archive at any time.

// Erasure returns the first erasure in the log that deletes the event, or the subject of a reason.
func (r *Record) Erasure() Deleter {
	switch {
	case r.Subject != nil:
		return r.Subject.Erasure()
	case r.Erased.Holds() && (!r.TrimErased.Holds() || r.Erased.Entry < r.TrimErased.Entry):
		return r.Erased
	}
	return r.TrimErased
}

// trimErase takes the record of ETRIM with ERASE. Unlike a trim, it may not go further than its request, even if the
// stream begins there already.
func (m *Model) trimErase(bucket int, by *Record, firsts []deletion.First) *Violation {
	for _, f := range firsts {
		if m.eraseSnapshots(by, f) {
			continue
		}
		if v := m.trim(bucket, by, f); v != nil {
			return v
		}
		s := m.Streams[f.Stream]
		if s == nil || !m.isAsked(func(d *Deletion) bool {
			return d.Erases && d.Stream == f.Stream && uint64(f.Version) <= d.FirstOf(uint64(len(s.Records)))
		}) {
			return Violated("D11 asked", "entry %d of bucket %d erases stream %q below version %d, which nobody wants",
				by.Index, bucket, f.Stream.ID, f.Version)
		}
		for _, r := range s.Records[:f.Version] {
			r.TrimErased.note(by)
		}
		if f.Version == 0 {
			continue
		}
		if v := m.checkSnapshotsWentFirst(by, f.Stream); v != nil {
			return v
		}
	}
	return nil
}

// purgeErased takes the record of EDELETED with ERASED.
func (m *Model) purgeErased(bucket int, by *Record, through deletion.Mark) *Violation {
	b := m.Buckets[bucket]
	b.erasurePurges = append(b.erasurePurges, purge{by.Index, m.EntryAt(bucket, through)})
	if !m.isAsked(func(d *Deletion) bool { return d.PurgesErased }) {
		return Violated("D11 asked", "entry %d of bucket %d purges erasures, and no client has asked for that",
			by.Index, bucket)
	}
	return nil
}

// ErasuresPurged returns the entry up to which erasures have to leave the archive at once.
func (b *BucketLog) ErasuresPurged() (entry uint64) {
	for _, p := range b.erasurePurges {
		entry = max(entry, p.through)
	}
	return entry
}
