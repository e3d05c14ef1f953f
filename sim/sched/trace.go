package sched

import (
	"math/bits"

	"sierradb/core/actor"
)

// checkpointEvery is the number of records between two checkpoints.
const checkpointEvery = 1024

// The kinds of records, each of which is the first word of [Sched.Note]. The numbers are part of the hash.
const (
	NoteBoot         = 1  // a life of a process begins
	NoteDown         = 2  // a life of a process ends
	NoteStep         = 3  // an actor takes an event
	NoteOutput       = 4  // a session has output for its client
	NoteMessage      = 5  // a message of the world, as about a fault
	NoteEntry        = 6  // a replica applies an entry
	NoteFile         = 7  // a file operation
	NoteSend         = 8  // a node sends a message to another node
	NoteUndelivered  = 9  // such a message finds no actor
	NoteStoreRequest = 10 // a request to the object store
	NoteRequest      = 20 // a client sends a request
	NoteReply        = 21 // a client gets a reply
	NotePush         = 22 // a client gets a push
	NoteViolation    = 99
)

// Trace is a hash chain over everything that happened in a run. Once two runs differ,
// all later checkpoints differ.
type Trace struct {
	hash        uint64
	count       uint64
	checkpoints []uint64
	text        func(string)
}

// Hash is the hash so far.
func (t *Trace) Hash() uint64 { return t.hash }

// Count is the number of records.
func (t *Trace) Count() uint64 { return t.count }

// Checkpoints are the hashes after each 1024 records. They show where two runs diverge.
func (t *Trace) Checkpoints() []uint64 { return t.checkpoints }

func (t *Trace) add(first uint64, words ...uint64) {
	h := fold(t.hash, first)
	for _, w := range words {
		h = fold(h, w)
	}
	t.hash = h
	t.count++
	if t.count%checkpointEvery == 0 {
		t.checkpoints = append(t.checkpoints, h)
	}
}

// fold mixes a word into a hash.
func fold(h, w uint64) uint64 { return bits.RotateLeft64(actor.Mix(h^w), 23) + 0x9e3779b97f4a7c15 }

// DigestBytes folds bytes into a hash.
func DigestBytes(h uint64, p []byte) uint64 {
	h = fold(h, uint64(len(p)))
	for len(p) >= 8 {
		h = fold(h, uint64(p[0])|uint64(p[1])<<8|uint64(p[2])<<16|uint64(p[3])<<24|
			uint64(p[4])<<32|uint64(p[5])<<40|uint64(p[6])<<48|uint64(p[7])<<56)
		p = p[8:]
	}
	var w uint64
	for i, c := range p {
		w |= uint64(c) << (8 * i)
	}
	return fold(h, w)
}

// Digest folds numbers into a hash.
func Digest(h uint64, words ...uint64) uint64 {
	for _, w := range words {
		h = fold(h, w)
	}
	return h
}

func digestString(h uint64, s string) uint64 { return DigestBytes(h, []byte(s)) }
