package archive

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/status"
	"sierradb/vfs"
)

// A Fence keeps a server on a copy of a data directory out of the archive of its running original. It lasts for one
// history and one term of the leader of bucket 0, whose point writer works only while the fence holds the lease.
//
// A server that finds the lease of another holder writes claims, which a running holder answers in the lease. Only such
// an answer proves a rival, because any other change may be the late Put of a dead process. Without an answer, the
// server takes the lease. If two servers hold it all the same, the older holder keeps it.
//
// A holder that can't answer under a retention lock looks dead while it is idle. So its lease is never taken: its new
// points count as answers, and without them the server begins another history.
type Fence struct {
	o       *Options
	history uint64  // This is the number of the history as the log has it.
	dir     string  // The fence wants the lease of this directory of the archive.
	cluster *Holder // The nodes know themselves as this holder. It is zero until they have held a lease.
	id      uint64  // This random number tells the claims of this fence from those of others.

	leases register[Lease]
	claims register[claim]

	state fenceState
	lease Lease      // This is the lease as it was last read.
	claim claim      // This is the claim as it was last read or stored.
	point *PointName // This is the directory's last point. It is nil until a claim has been numbered.
	write *Lease     // The next probe stores this lease, unless it is nil.
	err   error      // The last probe has failed with this error.

	probes      uint64 // So many probes have begun.
	ended       uint64 // This is the highest number of a probe that has ended.
	probedAt    actor.Instant
	leaseReadAt actor.Instant
	isUrgent    bool   // The next probe does not wait for its period.
	unconfirmed *probe // This probe has ended, and waits for Confirm.

	// silence counts a period for each claim that was stored and has changed nothing. The clock would also count an
	// outage of the target, during which the holder can't answer.
	silence actor.Instant
	// hasHung says that a probe has taken longer than an answer may. The holder's requests may still hang in the same
	// way, so the fence waits longer before it takes the lease.
	hasHung bool

	// marks counts the claims that a new holder has stored itself. They make any other holder read the lease. They also
	// keep NFS from remembering that there is no claim, and the second one shows whether the target replaces objects.
	marks       int
	isLocked    bool // The target may have a retention lock, under which each claim has a new name.
	isContested bool // The holder has found the lease of another server, which may still be writing.
	isAnswered  bool // The last probe has found a sign of life of the other holder.
	hasMetOld   bool // The other holder may take the lease back without a claim. See Lease.isOld.

	isEmpty bool   // The last probe has found neither a lease nor objects in the directory.
	release uint64 // The probe with this number releases the lease. It is 0 until Release is called.
}

type fenceState int

const (
	reading  fenceState = iota // no other holder has been found
	claiming                   // another holder may be running
	holding
	fenced  // another holder has answered, so the directory is never written again
	leaving // that holder has fallen silent, or can't answer, so another history has to begin
)

const (
	// probeEvery does not follow the interval, because some vendors take only one write a second to a name.
	probeEvery = 2 * actor.Second
	// restProbes is for how many periods a fenced store rests after an answer. It may be forgotten for months.
	restProbes = 12
	marksMax   = 2
	// answerGrace leaves the holder time for an election, and for slow requests.
	answerGrace = 3 * actor.Second
	// timeoutMax bounds Lease.timeout, so that a long interval does not keep a restarted server waiting for hours.
	timeoutMax = 60 * actor.Second
	// fencedWaits is how many times longer a fenced store waits, so that it outlasts a restart of the holder.
	fencedWaits = 4
)

// ClaimMax is more than a server needs to take the lease of a dead holder, if the target works.
const ClaimMax = 15 * actor.Second

func (o *Options) probePeriod() actor.Instant { return cmp.Or(o.ProbeEvery, probeEvery) }

func (o *Options) answerWait(period actor.Instant) actor.Instant {
	return 3*period + cmp.Or(o.AnswerGrace, answerGrace)
}

// NewFence returns a fence. It sets cluster when it takes the lease, and the caller does when other nodes name one.
func NewFence(o *Options, history uint64, cluster *Holder, r *actor.Rand) *Fence {
	f := &Fence{
		o: o, history: history, dir: Directory(o.Cluster, contested(history)), cluster: cluster, id: r.Uint64() | 1,
		isUrgent: true,
	}
	f.leases, f.claims = leaseRegister(f.dir), claimRegister(f.dir)
	if IsFenced(history) {
		f.state = fenced
	}
	return f
}

// IsHolding says whether the directory may be written.
func (f *Fence) IsHolding() bool { return f.state == holding }

// IsPaused says whether another server may be writing the directory, so that all shippers have to stop.
func (f *Fence) IsPaused() bool { return f.state != reading && f.state != holding }

// IsContested says whether the holder has found the lease of another server, which may not have stopped writing yet.
func (f *Fence) IsContested() bool { return f.isContested }

// NoteLock says that the target may have a retention lock, so that claims may have new names.
func (f *Fence) NoteLock() { f.isLocked = true }

// NextHistory returns the number that the log has to get, or 0.
func (f *Fence) NextHistory(r *actor.Rand) uint64 {
	switch {
	case f.state == leaving:
		return NewHistory(r)
	case f.state == fenced && !IsFenced(f.history):
		return fencedFrom(f.history)
	}
	return 0
}

// Release lets the next start take the lease without a claim. It returns true once there is nothing to wait for.
func (f *Fence) Release() (isDone bool) {
	if f.state == holding && f.release == 0 {
		f.release = f.probes + 1
		f.planWrite(*f.cluster, f.lease.answered)
		f.unconfirmed = nil
	}
	return f.state != holding || f.ended >= f.release
}

func (f *Fence) isProbeDue(now actor.Instant) bool {
	period := f.o.probePeriod()
	switch {
	case f.unconfirmed != nil || f.state == leaving:
		return false
	case f.isUrgent:
		return true
	case f.ended < f.probes: // one request that hangs must not silence a holder
		return f.state == holding && now >= f.probedAt+f.o.answerWait(period)/3
	case f.state == claiming && f.silence < 0: // in a fixed rhythm, the claims of another copy could always hide these
		return now >= f.probedAt+period/2+actor.Instant(actor.Mix(f.id+f.probes)%uint64(period))
	case f.state == fenced && f.isAnswered:
		return now >= f.probedAt+restProbes*period
	}
	return now >= f.probedAt+period
}

func (f *Fence) newProbe(now actor.Instant) *probe {
	p := &probe{
		o: f.o, dir: f.dir, number: f.probes, leases: f.leases, claims: f.claims, lease: f.lease, claim: f.claim,
		point: f.point, newLease: f.write, mayBeLocked: f.isLocked || f.marks < marksMax,
	}
	switch {
	case f.write != nil:
	case f.state == holding && f.marks < marksMax && f.release == 0:
		p.mark = &claim{id: f.id}
	case f.state == holding:
		p.trustsLease = f.err == nil && !f.hasMetOld && now < f.leaseReadAt+f.o.checkEvery()/2
	case f.state == claiming || f.state == fenced && f.lease.wait > 0:
		f.claim = claim{id: f.id, serial: f.claim.serial + 1}
		p.newClaim = new(f.claim)
	default:
		p.checksStore = true
	}
	if !p.trustsLease {
		f.leaseReadAt = now
	}
	return p
}

// Step returns the next job, or nil. Earlier jobs may still be running.
func (f *Fence) Step(began actor.Instant) *Job {
	if !f.isProbeDue(began) {
		return nil
	}
	f.probes++
	p := f.newProbe(began)
	f.probedAt = began
	f.write, f.isUrgent, f.isAnswered = nil, false, false
	return &Job{
		owner: f,
		run:   p.run,
		done: func(now actor.Instant, err error) {
			if p.number < f.ended {
				return
			}
			f.ended = p.number
			f.hasHung = f.hasHung || now-began > f.o.answerWait(f.o.probePeriod())
			if err != nil {
				f.err = err
				return
			}
			f.unconfirmed = p
		},
	}
}

// Finish takes a job back.
func (f *Fence) Finish(job *Job, now actor.Instant) { job.end(f, now) }

// Unconfirmed returns the number of the probe that waits for [Fence.Confirm], or 0.
func (f *Fence) Unconfirmed() uint64 {
	if f.unconfirmed == nil {
		return 0
	}
	return f.unconfirmed.number
}

// Confirm acts on a probe, once a read index from after its end has shown that this node still leads. Without that, a
// deposed leader and its successor could take each other for rivals. time is the time of day.
func (f *Fence) Confirm(number uint64, time int64) {
	p := f.unconfirmed
	if p == nil || p.number != number {
		return
	}
	lastErr := f.err
	f.unconfirmed, f.err = nil, nil
	if f.state == reading && p.newLease != nil && errors.Is(p.leaseErr, ErrRefused) { // the keys may only write
		p.lease, p.leaseErr = *p.newLease, nil
	}
	f.leases, f.claims, f.claim, f.point = p.leases, p.claims, p.claim, p.point
	f.isLocked = f.isLocked || p.isLocked
	f.isEmpty = p.isEmpty
	isMissing := p.isEmpty || errors.Is(p.leaseErr, vfs.ErrNotExist)
	isUnused := isMissing && (p.isEmpty || p.claim.id == 0) // else the lease of a running holder may be lost
	switch {
	case f.state < fenced && f.isOwn(p):
		f.hold(p)
	case errors.Is(p.leaseErr, ErrRefused) && !isMissing: // an answer would go unnoticed
		f.err = asFlaw(p.leaseErr)
	case f.state == reading && (isUnused || p.lease.IsReleased):
		f.take(p, time)
	case f.state == fenced && isMissing && p.newClaim == nil: // the store was restored, or has another target
		f.state = leaving
	default:
		f.awaitAnswer(p, time)
	}
	if f.write != nil { // a read does not show that the target takes objects again
		f.err = lastErr
	}
}

// isOwn says whether this cluster has written the lease, or is older than whoever has.
func (f *Fence) isOwn(p *probe) bool {
	if p.leaseErr != nil {
		return f.cluster.ID != 0 && f.state != claiming
	}
	return p.lease.holder.ID == f.id || !p.lease.holder.isOlderThan(*f.cluster)
}

func (f *Fence) hold(p *probe) {
	f.state, f.hasHung = holding, false
	f.lease = p.lease
	*f.cluster = f.cluster.Older(p.lease.holder)
	f.countMarks(p)
	answered := p.claim
	if answered.id == f.id || p.claimErr != nil {
		answered = p.lease.answered
	}
	if p.newLease == nil && (p.lease != f.leaseOf(*f.cluster, answered) || isFlaw(asFlaw(p.claimErr))) {
		f.planWrite(*f.cluster, answered)
	}
}

// countMarks takes a probe of the holder. A contest ends one probe after the last mark, when the other server has had
// two periods to read the first one.
func (f *Fence) countMarks(p *probe) {
	if p.isMarked {
		f.claim = *p.mark
	}
	switch {
	case p.lease.holder.ID != 0 && p.lease.holder != *f.cluster:
		f.marks, f.isContested = 0, true
	case p.isMarked:
		f.marks++
	case p.claimErr != nil:
		f.marks = 0
	}
	if f.marks >= marksMax && p.mark == nil && p.newLease == nil {
		f.isContested = false
	}
}

func (f *Fence) take(p *probe, time int64) {
	if p.newLease == nil {
		f.planWrite(cmp.Or(*f.cluster, Holder{Since: max(time, p.lease.holder.Since+1), ID: f.id}), p.claim)
	}
}

func (f *Fence) leaseOf(holder Holder, answered claim) Lease {
	return Lease{
		IsReleased: f.release != 0, holder: holder, host: f.o.Host, serial: f.lease.serial, answered: answered,
		wait: f.o.answerWait(f.o.probePeriod()), timeout: min(f.o.PutLimit(), timeoutMax),
	}
}

func (f *Fence) planWrite(holder Holder, answered claim) {
	lease := f.leaseOf(holder, answered)
	lease.serial++
	f.write, f.isUrgent = &lease, true
}

// awaitAnswer takes a probe that has found the lease of another holder.
func (f *Fence) awaitAnswer(p *probe, time int64) {
	if p.leaseErr != nil { // a running holder replaces the object
		p.lease = Lease{wait: f.o.answerWait(probeEvery)}
	}
	if !f.IsPaused() {
		f.state, f.marks, f.isContested, f.point = claiming, 0, false, nil
		f.write, f.isUrgent = nil, true
	}
	if p.lease.answered.id == f.id {
		f.state = fenced
	}
	f.hasMetOld = p.lease.isOld
	isMute := p.lease.isOld && f.isLocked
	if isMute && p.hasNewPoint {
		f.state = fenced
	}
	hasChanged := p.lease != f.lease || p.hasNewPoint
	f.silence += f.o.probePeriod()
	if hasChanged || p.newClaim == nil {
		f.silence = -f.o.probePeriod() // the time counts from the next claim
	}
	f.isAnswered = hasChanged && p.newClaim != nil
	f.lease = p.lease
	wait := p.lease.wait
	if f.state == fenced {
		wait *= fencedWaits
	}
	if f.hasHung {
		wait += p.lease.timeout
	}
	switch {
	case f.silence < wait:
	case f.state == fenced || isMute:
		f.state = leaving
	default:
		f.silence = 0 // if the Put fails, the answer may have failed as well
		f.take(p, time)
	}
}

// A FenceStatus is what the nodes are told about a fence. They need a new ask when it changes.
type FenceStatus struct {
	Verdict  // none if the point writer decides
	IsPaused bool
	Holder   Holder
	Warning  string

	isContested bool
}

// Status returns the present status.
func (f *Fence) Status() FenceStatus {
	s := FenceStatus{IsPaused: f.IsPaused(), Holder: *f.cluster, isContested: f.isContested}
	switch {
	case f.state == holding:
		s.Warning = f.o.TextOf(f.err)
	case isFlaw(f.err):
		s.Verdict = f.o.broken(f.err)
	case f.state == reading && f.isEmpty:
		s.Verdict = Verdict{Condition: status.ArchiveFilling, Flaw: f.o.TextOf(f.err)}
	case f.err != nil || f.state == claiming || f.state == leaving && !IsFenced(f.history):
		s.Verdict = Verdict{Condition: status.ArchiveUnknown, Flaw: f.o.TextOf(f.err)}
	case f.state >= fenced && f.lease.wait == 0:
		s.Verdict = Verdict{Condition: status.ArchiveUnknown, Flaw: f.o.TextOf(errWasFenced)}
	case f.state >= fenced:
		s.Verdict = Verdict{Condition: status.ArchiveRival, Flaw: f.o.TextOf(f.errFenced())}
	}
	return s
}

var errWasFenced = errors.New("another server has written the archive of this store, and may still be running")

func (f *Fence) errFenced() error {
	where := ""
	if f.lease.host != "" {
		where = " on the host " + f.lease.host
	}
	return fmt.Errorf("this store ships nothing, because another server%s writes its archive %s: one of the two runs "+
		"on a copy of the other's data directory. If this is the copy, start it without backup.to. Otherwise stop the "+
		"other server, and this store begins a new archive by itself", where, strings.TrimSuffix(f.dir, "/"))
}

// AddTo completes the ask of the point writer.
func (s *FenceStatus) AddTo(a *Ask) {
	a.Holder, a.IsPaused = s.Holder, s.IsPaused
	if s.Condition != "" {
		a.State.Condition, a.State.Err = s.Condition, s.Flaw
		a.Flaw, a.Ships = "", false
	}
	if s.isContested && a.State.Condition == status.ArchiveOK {
		a.State.Condition = status.ArchiveUnknown
	}
	if s.Condition == status.ArchiveBroken {
		a.Flaw = s.Flaw
	}
	if s.Condition == status.ArchiveRival || IsFenced(a.History) {
		a.State.Directory = ""
	}
	if a.State.Err == "" {
		(*warnings)(&a.State.Warnings).add(status.ArchiveUpkeep, s.Warning)
	}
}
