package archive

// A probe is one job of a [Fence]. It stores a claim or a lease, if it has one, and then reads what it does not know.
type probe struct {
	o      *Options
	dir    string
	number uint64
	leases register[Lease]
	claims register[claim]

	newClaim    *claim
	newLease    *Lease
	mark        *claim // a holder stores it after its reads; see Fence.marks
	checksStore bool   // the target may be that of another store, which must get no object
	mayBeLocked bool   // so the claim may be in its folder
	// trustsLease saves reading the lease unless the claim has changed, as it does whenever a server takes the lease.
	trustsLease bool

	// The lease, the claim and the point begin as the fence knows them.
	lease              Lease
	claim              claim
	point              *PointName // the last one of the directory; nil until a claim has been numbered
	leaseErr, claimErr error      // the object is missing, corrupt or refused
	isEmpty            bool       // the directory has neither a lease nor objects
	hasNewPoint        bool
	isMarked           bool
	isLocked           bool // the target has refused to replace an object
}

func (p *probe) run(store Store) (err error) {
	if p.checksStore {
		_, err = otherDirectories(store, p.o, p.dir)
	}
	if err == nil && p.newLease != nil {
		p.isLocked, err = p.leases.write(store, p.newLease)
	}
	if err == nil {
		err = p.exchangeClaim(store)
	}
	if err == nil && !p.trustsLease {
		err = p.readLease(store)
	}
	if err == nil && p.mark != nil {
		p.storeMark(store)
	}
	if err == nil && p.newClaim != nil && p.isLocked {
		err = p.findNewPoint(store)
	}
	return err
}

// findNewPoint looks for the only sign of life of a holder that does not read numbered claims.
func (p *probe) findNewPoint(store Store) error {
	var last PointName
	if p.point != nil {
		last = *p.point
	}
	names, err := listAfter(store, PointDirectory(p.dir), last.String())
	if points, _ := parsePoints(names); len(points) > 0 && points[len(points)-1].compare(last) > 0 {
		last, p.hasNewPoint = points[len(points)-1], p.point != nil
	}
	p.point = &last
	return err
}

// exchangeClaim stores the new claim, or else reads the present one.
func (p *probe) exchangeClaim(store Store) (err error) {
	known := p.claim
	switch {
	case p.newClaim != nil:
		p.isLocked, err = p.claims.write(store, p.newClaim)
		p.claim = *p.newClaim
		return err
	case p.mayBeLocked || p.isLocked:
		p.claim, p.claimErr = p.claims.read(store)
	default:
		p.claim, p.claimErr = p.claims.fetch(store, p.claims.name)
	}
	if isOutage(p.claimErr) {
		return p.claimErr
	}
	p.trustsLease = p.trustsLease && p.claim == known
	return nil
}

func (p *probe) readLease(store Store) error {
	p.lease, p.leaseErr = p.leases.read(store)
	if isOutage(p.leaseErr) {
		return p.leaseErr
	}
	if p.leaseErr != nil && p.checksStore {
		names, err := store.List(p.dir)
		p.isEmpty = len(names) == 0
		return err
	}
	return nil
}

// storeMark does not fail the probe, since a holder has to act on what it has read even if the target is full.
func (p *probe) storeMark(store Store) {
	p.mark.serial = p.claim.serial + 1
	isNumbered, err := p.claims.write(store, p.mark)
	p.isMarked, p.isLocked = err == nil, isNumbered
}
