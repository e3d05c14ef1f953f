package segment

// An Extent says where some consecutive applied frames stand in one segment. Any goroutine may read them.
type Extent struct {
	Reader *Reader
	Offset int64  // of the first frame
	Bytes  int64  // that the frames take, at most
	Last   uint64 // the entry of the last frame
}
