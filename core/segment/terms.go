package segment

import (
	"math"
	"sort"
	"sync/atomic"
)

// A leader may replace entries that were never committed. If the disk loses the write of the new frames, and the file
// system has given that write the blocks of the replaced frames, those are back, with valid checksums. Only their terms
// show that they are not of the log, because Raft never has two entries with the same index and term.

// TermRun says that the entries from the index First on have a term.
type TermRun struct{ First, Term uint64 }

// Terms has the term of each entry of a log, for the readers of its segments. It is safe for concurrent use. A Terms
// that is nil, or has not been set, accepts every frame.
type Terms struct{ known atomic.Pointer[knownTerms] }

type knownTerms struct {
	runs  []TermRun
	after uint64
}

const flawReplaced flaw = "a frame is of an entry that another leader has replaced, so the disk has lost a write"

// Set publishes the terms of a log, in its order. The caller may append to runs, but must not change its elements. The
// terms of the entries up to after are not compared, because corruption may hide them.
func (t *Terms) Set(runs []TermRun, after uint64) {
	t.known.Store(&knownTerms{runs: runs, after: after})
}

// termHint is the run in which a reader has found its last frame. It saves a scan nearly all searches.
type termHint struct {
	of                 *knownTerms
	first, count, term uint64
}

// covers is the quick part of [Terms.allows], which the compiler inlines. If it returns false, allows has to decide.
func (h *termHint) covers(t *Terms, index, term uint64) bool {
	return t == nil || index-h.first < h.count && term == h.term && t.known.Load() == h.of
}

// allows reports whether the entry of the log at an index has a term, and notes the run of that entry in hint.
func (t *Terms) allows(index, term uint64, hint *termHint) bool {
	if hint.covers(t, index, term) {
		return true
	}
	known := t.known.Load()
	if known == nil || index <= known.after {
		return true
	}
	runs := known.runs
	next := sort.Search(len(runs), func(i int) bool { return runs[i].First > index })
	if next == 0 {
		return false
	}
	run, end := runs[next-1], uint64(math.MaxUint64)
	if next < len(runs) {
		end = runs[next].First
	}
	*hint = termHint{of: known, first: run.First, count: end - run.First, term: run.Term}
	return term == run.Term
}

// decodeFrame is [DecodeFrame] for bytes of the reader's file. It also refuses the frame of a replaced entry.
func (r *Reader) decodeFrame(b []byte, hint *termHint) (Frame, error) {
	f, err := DecodeFrame(r.seed, b)
	if err == nil && !r.Terms.allows(f.Entry.Index, f.Entry.Term, hint) {
		return Frame{}, flawReplaced
	}
	return f, err
}
