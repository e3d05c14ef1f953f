package segment

import (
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

// allows reports whether the entry of the log at an index has a term. hint keeps the run of the previous call, which
// saves a scan nearly all searches.
func (t *Terms) allows(index, term uint64, hint *int) bool {
	if t == nil {
		return true
	}
	known := t.known.Load()
	if known == nil || index <= known.after {
		return true
	}
	runs, n := known.runs, *hint
	if n >= len(runs) || index < runs[n].First || n+1 < len(runs) && index >= runs[n+1].First {
		n = sort.Search(len(runs), func(i int) bool { return runs[i].First > index }) - 1
		if n < 0 {
			return false
		}
		*hint = n
	}
	return runs[n].Term == term
}

// decodeFrame is [DecodeFrame] for bytes of the reader's file. It also refuses the frame of a replaced entry.
func (r *Reader) decodeFrame(b []byte, termHint *int) (Frame, error) {
	f, err := DecodeFrame(r.seed, b)
	if err == nil && !r.Terms.allows(f.Entry.Index, f.Entry.Term, termHint) {
		return Frame{}, flawReplaced
	}
	return f, err
}
