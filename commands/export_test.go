package commands

import (
	"strings"

	"sierradb/core/event"
)

// The tests that need a session are in the package commands_test, because the session imports this package.

func (s *Spec) Markdown(b *strings.Builder) { s.markdown(b) }

func (b *Page) PackedSize() int { return b.packed.size() }

func (b *Page) PackedColumns() [][]byte { return b.packed.columns[:] }

// ParsedEvents returns the events of an EMAPPEND.
func ParsedEvents(cmd Command) []event.NewEvent { return cmd.(*emappend).events }

const (
	WaitsLong        = waitsLong
	StateOK          = stateOK
	StateUnavailable = stateUnavailable
	StateVoteless    = stateVoteless
	PackedFraming    = packedFraming
)

var (
	NotesFilter    = notesFilter
	Wrap           = wrap
	InTableOrder   = inTableOrder
	ClusterLines   = clusterLines
	StoreFields    = storeFields
	ClusterChanges = clusterChanges
	ReplicaState   = replicaState
	StrangerLines  = strangerLines
	DiskAdvice     = diskAdvice
	ZoneAtRisk     = zoneAtRisk
	ZoneRemedy     = zoneRemedy
	ColumnNames    = columnNames
	HasCode        = hasCode
)
