package event

// DeletedListing makes a query of kind ListStreams list what the deletions behind a position have taken. The sink then
// receives the stream and the version of each erased or expired event, and of the last event of each trim. The name
// is [ErasedName] if the deletion was an erasure, and otherwise empty.
type DeletedListing struct {
	Since Position
	At    DeletedCursor // where the page begins; zero for the first page
	Next  DeletedCursor // the answer: where the next page begins, if Query.More
}

// DeletedCursor says how far a [DeletedListing] has come. The listing goes through the buckets in order, and through
// the records of each.
type DeletedCursor struct {
	Bucket uint64
	Record uint64 // 1 + the version of the present record; 0 until the first one behind the position is found
	Within RecordCursor
}

// RecordCursor says how much of one record is listed.
type RecordCursor struct {
	// Number counts the listed streams of a trim. For an expiry it is 1 + the next sequence of Partition, or 0 until the
	// first one is found.
	Number    uint64
	Partition uint64
	Searched  uint64 // of an expiry: how many records before it are ruled out as the previous expiry of its prefix
	Previous  uint64 // the mark up to which that previous expiry has deleted
}

// Numbers returns the fields of a cursor, for those who encode it.
func (c *DeletedCursor) Numbers() []*uint64 {
	w := &c.Within
	return []*uint64{&c.Bucket, &c.Record, &w.Number, &w.Partition, &w.Searched, &w.Previous}
}
