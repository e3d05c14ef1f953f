package replica

import (
	"sierradb/core/event"
	"sierradb/core/index"
)

// DueScan is a search for events by their due times, and its result. It never leaves its node.
type DueScan struct {
	index.DueSearch
	index.DueResult
}

// DueLookup returns the lookup for a search. Its Positions get those of the result's Keys.
func DueLookup(s index.DueSearch) *Lookup {
	return &Lookup{Selection: event.Selection{Kind: ScanDue}, Due: &DueScan{DueSearch: s}}
}

func (r *Replica) scanDue(l *Lookup) {
	l.Positions, l.Due.DueResult, l.Err = r.log.DuePositions(l.Positions, l.Due.DueSearch)
}
