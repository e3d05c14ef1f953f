package archive

import "sierradb/core/deletion"

// A scope says which deletions count. Erasures have a scope of their own, because removing their content ends no undo.
type scope int

const (
	allDeletions scope = iota
	erasures
	scopes
)

// marks has a mark for each scope.
type marks [scopes]deletion.Mark

// noMarks are the lowest marks of no pieces.
var noMarks = marks{deletion.Never, deletion.Never}

// lower lowers each mark to the other one of its scope.
func (m *marks) lower(to marks) {
	for in := range scopes {
		m[in] = min(m[in], to[in])
	}
}

// lowerOwing is lower for the scopes in which a clean mark has not reached its debt.
func (m *marks) lowerOwing(clean, debt marks) {
	for in := range scopes {
		if clean[in] < debt[in] {
			m[in] = min(m[in], clean[in])
		}
	}
}

// raise takes the clean marks of a piece up to a mark, in one scope. All deletions include the erasures.
func (m *marks) raise(in scope, to deletion.Mark) {
	m[in] = max(m[in], to)
	m[erasures] = max(m[erasures], to)
}

// debtOf returns the last records that concern a segment.
func debtOf(log Log, segment uint64) marks {
	last, _, _ := log.Debt(segment)
	return marks{allDeletions: last, erasures: log.LastErasure(segment)}
}

// setMarks gives the builder of a rewrite its clean marks. A name has the second mark only if that says more.
func (b *builder) setMarks(clean marks) {
	b.Clean = clean[allDeletions]
	if clean[erasures] > b.Clean {
		b.Erased = clean[erasures]
	}
}
