package event

import "sync/atomic"

// EncodingCache caches the encodings of one event, so that an event that goes to many
// subscriptions is encoded once for each protocol. It is the only mutable data that actors
// share, and it is safe for concurrent use. All actors produce the same bytes, so it does not
// matter which of them stores its encoding.
type EncodingCache struct {
	encodings [encodingsMax]atomic.Pointer[[]byte]
}

// encodingsMax is the number of encodings: for each version of the protocol, one with the commit time and one without.
const encodingsMax = 4

// Get returns the n-th encoding, or nil before Put has stored it. The caller must not modify
// it.
func (f *EncodingCache) Get(n int) []byte {
	if b := f.encodings[n].Load(); b != nil {
		return *b
	}
	return nil
}

// Put stores the n-th encoding. Nobody may modify the bytes afterwards.
func (f *EncodingCache) Put(n int, encoded []byte) { f.encodings[n].Store(&encoded) }
