package archive

// RewriteFirst returns a job that reads the first piece as a purge does, and that no visit would repeat.
func (s *Shipper) RewriteFirst(v *Visit) Jobs {
	first := s.pieces.segments[0].list[:1]
	return Jobs{Upkeep: s.rewriteJob(v, s.builderAt(first[0].Piece), first, false)}.of(s)
}

// MakeLeaseOld rewrites a lease as version 0.8.0 writes it.
func MakeLeaseOld(store Store, dir string) error {
	leases := leaseRegister(dir)
	lease, err := leases.read(store)
	if err != nil {
		return err
	}
	lease.isOld = true
	return leases.put(store, leases.name, &lease)
}
