package segment

// Fingerprint is what replicas compare of their logs, up to a committed entry. Equal logs have equal fingerprints,
// however far each of them is compacted.
type Fingerprint struct {
	After uint64 // the terms of the entries up to this one are left out, because corruption may hide them
	Index uint64 // of the entry; 0 for an empty log
	// Terms is a hash of the entries at which the terms begin. It keeps a difference that CRC forgets: a compacted frame
	// names the CRC that it had on the node which compacted it, so such a frame makes two chains of checksums equal again.
	Terms uint64

	// These describe the entry itself, and are zero unless IsRead is set.
	IsRead bool
	Term   uint64
	CRC    uint32 // see [Frame.CRC]
}

// Contradicts says whether two fingerprints with the same After and Index prove that their logs differ.
func (f Fingerprint) Contradicts(g Fingerprint) bool {
	return f.Terms != g.Terms || f.IsRead && g.IsRead && !f.HasEntryOf(g)
}

// HasEntryOf says whether two fingerprints show the same entry.
func (f Fingerprint) HasEntryOf(g Fingerprint) bool {
	return f.IsRead && g.IsRead && f.Index == g.Index && f.Term == g.Term && f.CRC == g.CRC
}

// Divergence is what a replica has learned from comparing its log with those of the other replicas.
type Divergence struct {
	// Entry is the first entry in which this log differs from those of a majority of the voters; 0: there is none.
	Entry uint64
	// Fork is the first entry in which any two logs of the bucket have ever been found to differ; 0: there is none.
	Fork uint64
}
