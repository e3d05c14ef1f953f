package wire

import (
	"encoding/binary"
	"math"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/segment"
	"sierradb/core/varint"
)

// Report is what a node says of itself. It is about a run of its buckets, so that it stays small.
type Report struct {
	Life, Number uint64 // of two reports, that of the later life, or with the higher number, is newer
	Stopping     bool   // it will be the last one
	ID           uuid.UUID
	Version      string
	Address      string        // where clients connect
	Up           actor.Instant // how long the node has run
	Wall         int64         // what its clock shows, in milliseconds since 1970; 0: it did not say
	Users        string        // digest of its file of users, "" if it has none
	Placed       uint64        // number of its map
	Free         int64         // bytes that its disk has left
	Hears        []int         // the nodes that it has heard a moment ago
	Buckets      []event.BucketState

	DiskSize   int64         // bytes that its disk has in all
	MapUnsaved bool          // it has heard of a newer map than it could store
	SlowSync   actor.Instant // see event.NodeState

	Zone string // "" if it has none

	Busiest []event.BusyClient
}

// ReportBucketsMax is the largest number of buckets in a report.
const ReportBucketsMax = 64

// A report is encoded as life, number, then
//
//	stopping  u8
//	id        16
//	version, address: each with its length before it
//	up        in milliseconds
//	first     the first bucket; the others follow
//	count     of buckets
//	buckets
//	wall      since version 2
//	waits     since version 2: for each bucket, how long appends wait, and reads, in milliseconds
//	users     since version 2: their digest, with its length before it
//	placed, free  since version 3
//	hears     since version 3: their count, and the nodes
//	replicas  since version 3: for each bucket 0 if it is absent; else 1, bytes, last term, last index, placed, the
//	          count of members, and for each: node, role
//	reported  since version 3: for each bucket
//	compacted since version 4: for each bucket how far, and what is left, with its length before it
//	clock     since version 6: for each bucket an event.ClockDoubt
//	stored    since version 6: for each bucket its bytes on disk
//	disk      since version 7: its size; 1 if a map is not stored, else 0; a slow sync in milliseconds
//	zone      since version 7: with its length before it
//	differs   since version 8: for each bucket the first entry that differs, the flags Diverged and Uncompared,
//	          and the count of its index files of an older format
//	stalled   since version 9: for each bucket the flag CompactionStalled, and CommitsAhead
//	busiest   since version 9: the count of clients, and for each: user, name and host, each with
//	          its length before it; connections, work, appended, read
//
// and a bucket as
//
//	code      u8   0: it takes appends, else as in an answer, with the text of the error
//	flags     u8   1: it is served, 2: its replica is voteless, 4: it repairs corruption,
//	               since version 6 also 8: it waits, 16: new events get ticks,
//	               since version 7 also 32: the store has format 6, 64: the node has keep.paused,
//	               since version 8 also 128: the store has format 7
//	events, queued bytes, corrupt partitions
//	leader    plus 1
//	term
//	for       in milliseconds
//	reason    with its length before it
//	count     of followers, and for each: node, behind plus 1, for in milliseconds
const (
	bucketMin   = 10 // fewest bytes of a bucket
	followerMin = 3

	servedFlag    = 1
	votelessFlag  = 2
	repairingFlag = 4
	waitingFlag   = 8
	orderedFlag   = 16
	format6Flag   = 32
	pausedFlag    = 64
	format7Flag   = 128

	lineMax = 200 // bytes of a text
	nodeMax = 1 << 16
)

// AppendReport appends a report to dst, and returns how much of it nodes of version 1 read. Texts that are too long are
// cut.
func AppendReport(dst []byte, m *Report) (report []byte, basic int) {
	dst = binary.AppendUvarint(dst, m.Life)
	dst = binary.AppendUvarint(dst, m.Number)
	dst = appendFlag(dst, m.Stopping)
	dst = append(dst, m.ID[:]...)
	dst = appendLine(appendLine(dst, m.Version), m.Address)
	dst = appendTime(dst, m.Up)
	first := event.BucketID(0)
	if len(m.Buckets) > 0 {
		first = m.Buckets[0].Bucket
	}
	dst = binary.AppendUvarint(dst, uint64(first))
	dst = binary.AppendUvarint(dst, uint64(len(m.Buckets)))
	for i := range m.Buckets {
		dst = appendState(dst, &m.Buckets[i])
	}
	basic = len(dst)
	dst = binary.AppendUvarint(dst, uint64(min(max(m.Wall, 0), event.TimestampMax)))
	for i := range m.Buckets {
		dst = appendTime(appendTime(dst, m.Buckets[i].AppendsWait), m.Buckets[i].ReadsWait)
	}
	dst = appendNodes(varint.Append(appendLine(dst, m.Users), m.Placed, uint64(m.Free)), m.Hears)
	for i := range m.Buckets {
		dst = appendReplica(dst, &m.Buckets[i])
	}
	for i := range m.Buckets {
		dst = varint.Append(dst, m.Buckets[i].Reported)
	}
	for i := range m.Buckets {
		dst = appendLine(varint.Append(dst, m.Buckets[i].Swept), m.Buckets[i].Unswept)
	}
	for i := range m.Buckets {
		dst = append(dst, byte(m.Buckets[i].Clock))
	}
	for i := range m.Buckets {
		dst = varint.Append(dst, uint64(m.Buckets[i].Stored))
	}
	dst = appendFlag(varint.Append(dst, uint64(m.DiskSize)), m.MapUnsaved)
	dst = appendTime(dst, m.SlowSync)
	dst = appendLine(dst, m.Zone)
	for i := range m.Buckets {
		b := &m.Buckets[i]
		dst = appendFlag(appendFlag(varint.Append(dst, b.DiffersAt), b.Diverged), b.Uncompared)
		dst = varint.Append(dst, uint64(b.OldIndexFiles))
	}
	for i := range m.Buckets {
		b := &m.Buckets[i]
		dst = varint.Append(appendFlag(dst, b.CompactionStalled), uint64(max(b.CommitsAhead, 0)))
	}
	return appendBusiest(dst, m.Busiest), basic
}

func appendReplica(dst []byte, b *event.BucketState) []byte {
	dst = appendFlag(dst, !b.Absent)
	if b.Absent {
		return dst
	}
	dst = varint.Append(dst, uint64(b.Bytes), b.LastTerm, b.LastIndex, b.Placed, uint64(len(b.Members)))
	for _, m := range b.Members {
		dst = varint.Append(dst, uint64(m.Node), uint64(m.Role))
	}
	return dst
}

func (r *reader) replica(b *event.BucketState) {
	b.Absent = r.byte() == 0
	if b.Absent {
		return
	}
	b.Bytes = int64(r.AtMost(1 << 62))
	b.LastTerm = r.Uint()
	b.LastIndex = r.Uint()
	b.Placed = r.Uint()
	for range r.Count(2) {
		b.Members = append(b.Members,
			placement.Member{Node: r.node(), Role: placement.Role(r.AtMost(uint64(placement.Voter)))})
	}
}

func appendState(dst []byte, b *event.BucketState) []byte {
	if b.Err == nil {
		dst = append(dst, 0)
	} else {
		dst = appendLine(append(dst, codeOf(b.Err)), b.Err.Error())
	}
	flags := byte(0)
	if b.Served {
		flags |= servedFlag
	}
	if b.Voteless {
		flags |= votelessFlag
	}
	if b.Mending {
		flags |= repairingFlag
	}
	if b.Waiting {
		flags |= waitingFlag
	}
	if b.Ordered {
		flags |= orderedFlag
	}
	if b.Format6 {
		flags |= format6Flag
	}
	if b.Format >= int(segment.Format7) {
		flags |= format7Flag
	}
	if b.KeepPaused {
		flags |= pausedFlag
	}
	dst = append(dst, flags)
	for _, n := range [...]uint64{b.Events, uint64(b.QueueBytes), uint64(b.Damaged), uint64(b.Leader + 1), b.Term} {
		dst = binary.AppendUvarint(dst, n)
	}
	dst = appendLine(appendTime(dst, b.For), b.Reason)
	dst = binary.AppendUvarint(dst, uint64(len(b.Followers)))
	for _, f := range b.Followers {
		dst = binary.AppendUvarint(dst, uint64(f.Node))
		dst = binary.AppendUvarint(dst, uint64(f.Behind+1))
		dst = appendTime(dst, f.For)
	}
	return dst
}

// DecodeReport decodes a report. Its texts are printable and on one line.
func DecodeReport(b []byte) (Report, error) {
	r := readerOf(b)
	m := Report{
		Life: r.Uint(), Number: r.Uint(), Stopping: r.byte() != 0, ID: r.id(), Version: r.line(),
		Address: r.line(), Up: r.time(),
	}
	first, count := r.Uint(), r.Count(bucketMin)
	if count > ReportBucketsMax || first > 1<<16-ReportBucketsMax {
		r.Fail()
		return m, r.end()
	}
	m.Buckets = make([]event.BucketState, count)
	for i := range m.Buckets {
		r.state(&m.Buckets[i])
		m.Buckets[i].Bucket = event.BucketID(first) + event.BucketID(i)
	}
	if len(r.Rest) > 0 {
		m.Wall = int64(r.AtMost(event.TimestampMax))
		for i := range m.Buckets {
			m.Buckets[i].AppendsWait, m.Buckets[i].ReadsWait = r.time(), r.time()
		}
		m.Users = r.line()
	}
	if len(r.Rest) > 0 {
		m.Placed = r.Uint()
		m.Free = int64(r.AtMost(math.MaxInt64))
		m.Hears = r.nodes()
		for i := range m.Buckets {
			r.replica(&m.Buckets[i])
		}
		for i := range m.Buckets {
			m.Buckets[i].Reported = r.Uint()
		}
	}
	if len(r.Rest) > 0 {
		for i := range m.Buckets {
			m.Buckets[i].Swept, m.Buckets[i].Unswept = r.Uint(), r.line()
		}
	}
	if len(r.Rest) > 0 {
		for i := range m.Buckets {
			m.Buckets[i].Clock = event.ClockDoubt(r.AtMost(uint64(event.ClockBehind)))
		}
	}
	if len(r.Rest) > 0 {
		for i := range m.Buckets {
			m.Buckets[i].Stored = int64(r.AtMost(1 << 62))
		}
	}
	if len(r.Rest) > 0 {
		m.DiskSize = int64(r.AtMost(1 << 62))
		m.MapUnsaved = r.byte() != 0
		m.SlowSync = r.time()
		m.Zone = r.line()
		if !placement.IsZone(m.Zone) {
			r.Fail()
		}
	}
	if len(r.Rest) > 0 {
		for i := range m.Buckets {
			m.Buckets[i].DiffersAt = r.entry()
			m.Buckets[i].Diverged = r.byte() != 0
			m.Buckets[i].Uncompared = r.byte() != 0
			m.Buckets[i].OldIndexFiles = int(r.AtMost(math.MaxInt32))
		}
	}
	if len(r.Rest) > 0 {
		for i := range m.Buckets {
			m.Buckets[i].CompactionStalled = r.byte() != 0
			m.Buckets[i].CommitsAhead = int64(r.AtMost(math.MaxInt64))
		}
		m.Busiest = r.busiest()
	}
	return m, r.end()
}

func (r *reader) state(b *event.BucketState) {
	if code := r.byte(); code != 0 {
		b.Err = errorOf(code, r.line())
	}
	flags := r.byte()
	b.Served = flags&servedFlag != 0
	b.Voteless = flags&votelessFlag != 0
	b.Mending = flags&repairingFlag != 0
	b.Waiting, b.Ordered = flags&waitingFlag != 0, flags&orderedFlag != 0
	b.Format6 = flags&format6Flag != 0
	switch {
	case flags&format7Flag != 0:
		b.Format = int(segment.Format7)
	case b.Format6:
		b.Format = int(segment.Format6)
	case b.Ordered:
		b.Format = int(segment.FormatUpgraded)
	}
	b.KeepPaused = flags&pausedFlag != 0
	b.Events = r.Uint()
	b.QueueBytes = int64(r.AtMost(1 << 62))
	b.Damaged = int(r.AtMost(1 << 16))
	b.Leader, b.Term = int(r.AtMost(nodeMax))-1, r.Uint()
	b.For, b.Reason = r.time(), r.line()
	if n := r.Count(followerMin); n > 0 {
		b.Followers = make([]event.Follower, n)
	}
	for i := range b.Followers {
		b.Followers[i] = event.Follower{Node: int(r.AtMost(nodeMax)), Behind: int64(r.AtMost(1<<62)) - 1, For: r.time()}
	}
}

// timeMax is the longest time in a report, some hundred years.
const timeMax = uint64(1<<63-1) / 2 / uint64(actor.Millisecond)

func (r *reader) time() actor.Instant { return actor.Instant(r.AtMost(timeMax)) * actor.Millisecond }

func appendTime(dst []byte, t actor.Instant) []byte {
	return binary.AppendUvarint(dst, uint64(max(t, 0)/actor.Millisecond))
}

func appendFlag(dst []byte, v bool) []byte {
	if v {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// appendLine appends a text as line reads it.
func appendLine(dst []byte, s string) []byte {
	s = strings.Map(printable, s)
	return varint.AppendBytes(dst, s[:min(len(s), lineMax)])
}

// printable replaces what is not printable ASCII.
func printable(c rune) rune {
	if c < ' ' || c > '~' {
		return '?'
	}
	return c
}

// line reads a text of printable ASCII.
func (r *reader) line() string {
	s := r.text()
	if len(s) > lineMax || strings.Map(printable, s) != s {
		r.Fail()
		return ""
	}
	return s
}
