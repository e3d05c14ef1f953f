package backup

import (
	"slices"

	"sierradb/core"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/base/split"
	"sierradb/internal/recovery/inspect"
)

// A split by 0.11.0 has one kind of trim for all events that were trimmed before it, even if they were erased, too, and
// its marker does not name the release. Only the old log tells which of them were erased. So unless a source or a later
// archive has that log up to its end, the trims of a later archive's split count as erasures.

// readSplitTrims adds those trims of a later archive to the erasures. all are the later archives.
func (p *Plan) readSplitTrims(e *laterErasures, s Source, all []Source) error {
	id, _, err := core.ReadIdentity(s.FS)
	if err != nil || event.ClusterOf(id.Cluster) == event.ClusterOf(p.Identity.Cluster) {
		return err // no split lies between the two
	}
	isAtHand := make(map[event.BucketID]bool) // by old bucket
	for b := range event.BucketID(id.Buckets) {
		parent, trims, err := inspect.ReadSplitTrims(s.FS, id, b)
		if err != nil {
			return err
		}
		if len(trims) == 0 {
			continue
		}
		old := route.BucketOf(trims[0].Partition, parent.Buckets)
		if _, isKnown := isAtHand[old]; !isKnown {
			if isAtHand[old], err = p.hasOldLog(s, id, parent, old, all); err != nil {
				return err
			}
		}
		if !isAtHand[old] {
			e.trims.Apply(&deletion.Record{Kind: deletion.TrimErase, Firsts: trims})
			p.ErasesSplitTrims = true
		}
	}
	return nil
}

// hasOldLog says whether a chosen log or a later archive has all of a log from which the store of s was split.
func (p *Plan) hasOldLog(
	s Source, id core.Identity, parent split.Ancestor, b event.BucketID, later []Source,
) (bool, error) {
	_, outline, err := inspect.ReadOutline(s.FS, id, b, parent.Cluster)
	if err != nil {
		return false, err
	}
	last, err := outline.Last()
	if err != nil || last.Index == 0 {
		return false, err
	}
	candidates := slices.Clone(later)
	if int(b) < len(p.Choices) && p.Choices[b].FS != nil {
		candidates = append(candidates, p.Choices[b].Source)
	}
	for _, c := range candidates {
		of, _, err := core.ReadIdentity(c.FS)
		if err != nil {
			return false, err
		}
		if event.ClusterOf(of.Cluster) != parent.Cluster {
			continue
		}
		crc, found, err := inspect.FrameCRC(c.FS, of, b, last.Index)
		if err != nil || found && crc == last.CRC {
			return err == nil, err
		}
	}
	return false, nil
}
