package tools

import (
	"math/big"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/inspect"
)

// countTrimmed returns how many trimmed events have their content only in the old archive, so that no undo can bring
// them back once that is deleted. It reads the kept archive, and the old one if the kept one lacks any such content.
func (c *pruneCall) countTrimmed() (count uint64, _ error) {
	partitions := c.kept.Identity.Partitions
	lacking := make([]big.Int, partitions) // by partition: a bit for each sequence
	erased := deletion.NewState(partitions)
	lacksAny := false
	err := inspect.EachEvent(c.kept.FS, c.kept.Identity, func(ev *event.Event) {
		if record, isErasure := inspect.ErasureOf(ev, partitions); isErasure {
			erased.Apply(&record)
		} else if ev.Fate == event.Trimmed && !event.IsOwn(ev.Partition, partitions) {
			bits := &lacking[ev.Partition]
			bits.SetBit(bits, int(ev.Sequence), 1)
			lacksAny = true
		}
	})
	if err != nil || !lacksAny {
		return 0, err
	}
	if err := c.old.open(archivefs.Options{}); err != nil {
		return 0, err
	}
	err = inspect.EachEvent(c.old.FS, c.old.Identity, func(ev *event.Event) {
		isLacking := !event.IsOwn(ev.Partition, partitions) && lacking[ev.Partition].Bit(int(ev.Sequence)) == 1
		if isLacking && ev.Fate == event.Kept && erased.Fate(ev, event.Place{}) == event.Kept {
			count++
		}
	})
	return count, err
}
