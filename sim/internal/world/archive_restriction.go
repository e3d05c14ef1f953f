package world

import (
	"sierradb/core/actor"
	"sierradb/sim/plan"
)

// A restriction is a limit of the object store that lasts for a whole run, and that concerns the objects of the fence.
// The archive's own objects never change, and are found by listings.
type restriction int

const (
	unrestricted  restriction = iota
	neverReplaces             // as with a retention lock
	cachesAbsence             // as NFS does on each machine
)

// absenceMax is how long Linux remembers by default that a file of NFS is missing.
const absenceMax = 30 * actor.Second

type absence struct {
	m    *Machine
	name string
}

// restrictionOf restricts no store that loses objects, which the fence would have to write again.
func restrictionOf(p *plan.Plan) restriction {
	if p.Has(plan.LoseObject, plan.FlipObject) {
		return unrestricted
	}
	return restriction(actor.Mix(p.Seed+0xfe9ce) % 3)
}

func (a *Archive) refusesPut(name string) bool {
	isRefused := a.restriction == neverReplaces && isOfFence(name) && a.objects[name] != nil
	if isRefused {
		a.w.Counters.Add("refused replacements of objects", 1)
	}
	return isRefused
}

// isAbsent says whether a read finds no object.
func (c *storeClient) isAbsent(name string, isMissing bool) bool {
	if c.restriction != cachesAbsence || !isClaim(name) {
		return isMissing
	}
	key, now := absence{c.m, name}, c.w.Sched.Now()
	if isMissing && now >= c.absences[key] {
		c.absences[key] = now + absenceMax
	}
	return now < c.absences[key]
}
