package archive

// RewriteFirst returns a job that reads the first piece as a purge does, and that no visit would repeat.
func (s *Shipper) RewriteFirst(v *Visit) Jobs {
	first := s.pieces.segments[0].list[:1]
	return Jobs{Upkeep: s.rewriteJob(v, s.builderAt(first[0].Piece), first, false)}.of(s)
}
