package deletion

// Work is something that takes long and that a bucket's deletions need, such as writing a segment anew. It uses
// nothing of the bucket that changes, so another goroutine can do it.
type Work interface {
	// Step does a part of about n bytes, and returns true at the end. After an error it is not called again.
	Step(n int64) (done bool, err error)
	// Abandon closes the files of work that will not be given back.
	Abandon()
}
