package sim

import (
	"slices"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
)

// A reader gets nothing that was deleted before it asked, and all that nobody has deleted (rule D11). What is deleted
// meanwhile it may get or not, event by event.

// erasedName is the name of an event without its content, as docs/reference/commands.md has it.
const erasedName = "$erased"

// horizon says which deletions a reader must see: those that were visible at a step, and those up to an entry.
type horizon struct {
	step, entry uint64
	isLost      func(entry uint64) bool // damage may hide the record from it; nil: it hides none
}

func (h horizon) sees(d deletion) bool {
	return d.holds() && (d.step <= h.step || d.entry <= h.entry) && (h.isLost == nil || !h.isLost(d.entry))
}

// horizonOf returns what a request must see in the bucket of a partition.
func (req *Request) horizonOf(p event.PartitionID) horizon {
	cn := req.Conn
	bucket := cn.w.model.bucketOf(p)
	h := horizon{step: req.Call, isLost: func(entry uint64) bool { return cn.w.mayLack(req, bucket, entry) }}
	switch log := cn.machine.log(bucket); {
	case req.Append != nil: // a leader answers a retry by what it has applied, and its followers may be ahead of that
		h.step, h.entry = 0, log.visibleAt(req.Call)
		for _, m := range cn.w.machines {
			h.entry = min(h.entry, m.log(bucket).visibleAt(req.Call))
		}
	case req.Sub == nil:
		h.step = max(req.Call, cn.ackedStep[bucket])
	case !log.wasAway:
		h.entry = log.next - 1 // a push leaves in the step that makes it
	default:
		h.entry = cn.w.appliedLongAgo(bucket)
	}
	return h
}

// mayLack says whether a copy that has served a request may have been without an entry.
func (w *World) mayLack(req *Request, bucket int, entry uint64) bool {
	servers := w.servers(req)
	if req.Append != nil {
		servers = w.machines // any may have led
	}
	return slices.ContainsFunc(servers, func(m *machine) bool {
		return m.isLost(bucket, entry) || m.hadHole[bucket] && m.disk.RepairedSince(bucket, req.CallAt)
	})
}

// framesKeptMax is how long a session may keep frames that another node has sent.
const framesKeptMax = actor.Second

// appliedLongAgo returns an entry that each copy of a bucket had applied before it sent the frames that sessions of
// other nodes may have now.
func (w *World) appliedLongAgo(bucket int) uint64 {
	then := w.sched.Now() - framesKeptMax - 2*tick - w.net.Longest() - latencyMax(w.knobs, 0, 0)
	if !w.settledSince(then) {
		return 0
	}
	entry := uint64(len(w.model.buckets[bucket].entries))
	for _, m := range w.holders(bucket) {
		n, _ := slices.BinarySearch(m.log(bucket).seen, then)
		entry = min(entry, uint64(n))
	}
	return entry
}

// filter returns that of a read or a subscription, nil if it has none.
func (req *Request) filter() *filter {
	switch {
	case req.Sub != nil:
		return req.Sub.filter
	case req.Pulled != nil:
		return req.Pulled.filter
	}
	return nil
}

// asShown checks that a request may get an event under a name, and returns what the event must look like then.
func (req *Request) asShown(name string, r *Record) (*Record, *Violation) {
	if r.isDeleted() {
		req.Conn.w.checked("D11 deleted")
		if h := req.horizonOf(r.Partition); h.sees(r.trimmed) {
			return nil, violated("D11 deleted", "%s gets %s, which entry %d has trimmed", req, r, r.trimmed.entry)
		} else if h.sees(r.erased) && name != erasedName {
			return nil, violated("D11 deleted", "%s gets the content of %s, which entry %d has erased", req, r, r.erased.entry)
		}
	}
	if name != erasedName {
		return r, nil
	}
	if req.Conn.w.checked("D11 kept"); !r.erased.happened() {
		return nil, violated("D11 kept", "%s gets %s without its content, which nobody has erased", req, r)
	}
	return r.shell(), nil
}

// shell returns the record as it is shown once it is erased.
func (r *Record) shell() *Record {
	shell := *r
	shell.Name, shell.Timestamp, shell.Metadata, shell.Payload, shell.Tags = erasedName, 0, nil, nil, ""
	return &shell
}

// is says whether an event of a reply has the id and the partition of the record.
func (r *Record) is(ev *resp3.Value) bool {
	return field64(ev, "partition_id") == uint64(r.Partition) && fieldText(ev, "event_id") == r.ID.String()
}

// countTrimmed is how many of some records a reader may pass over because they are trimmed.
func countTrimmed(records []*Record) (n int) {
	for _, r := range records {
		if r.trimmed.happened() {
			n++
		}
	}
	return n
}

// firstVersions returns the lowest and the highest version with which a stream may begin for a request.
func (req *Request) firstVersions(name event.StreamKey) (lo, hi uint64) {
	s := req.Conn.w.model.streams[name]
	if s == nil {
		return 0, 0
	}
	w, hidden := req.Conn.w, false // a node can't tell whether a lost event has expired
	for i, r := range s.records {
		if r.trimmed.happened() {
			hidden = hidden || w.mayLack(req, w.model.bucketOf(s.partition), r.Index)
			if hi = uint64(i) + 1; !hidden && req.horizonOf(s.partition).sees(r.trimmed) {
				lo = hi
			}
		}
	}
	return lo, hi
}

// wantPage demands a map of n pairs. That of a stream has one more if the stream begins above version 0.
func wantPage(req *Request, n int) *Violation {
	first, told := req.Reply.Get("first_version")
	if told {
		n++
	}
	if v := wantMap(req, &req.Reply, n); v != nil {
		return v
	}
	lo, hi := req.firstVersions(req.Selection.Stream)
	if req.Pulled == nil && req.Selection.From > req.Selection.To {
		lo = 0 // nobody looks at the stream for an empty range
	}
	if got, _ := isInt(&first); told && got == 0 || got < lo || got > hi {
		return violated("D11 deleted", "%s is answered with the first version %d, expected %d to %d, and none for 0",
			req, got, lo, hi)
	}
	return nil
}

// repeated returns the append that an attempt is taken to repeat although its content is another one, or nil: what is
// deleted can't be compared.
func (m *Model) repeated(ap *Append) *Append {
	for _, first := range m.byID[ap.Events[0].ID] {
		same := slices.EqualFunc(first.Append.Landed, ap.Events, func(r *Record, ev event.NewEvent) bool {
			return ev.GivenID && r.ID == ev.ID && r.Key == ap.Key && r.Stream == ev.Stream &&
				(r.isDeleted() || r.hasContentOf(&ev))
		})
		if same && slices.ContainsFunc(first.Append.Landed, (*Record).isDeleted) {
			return first.Append
		}
	}
	return nil
}

func (r *Record) hasContentOf(ev *event.NewEvent) bool {
	return r.Name == ev.Name && string(r.Payload) == string(ev.Payload) && string(r.Metadata) == string(ev.Metadata) &&
		r.Tags.Equal(ev.Tags) && (!ev.GivenTime || r.Timestamp == ev.Timestamp)
}

// takeAsRetry makes an acknowledged attempt one of the append that it is taken to repeat, if there is one.
func (w *World) takeAsRetry(req *Request) {
	ap := req.Append
	if ap.Landed != nil {
		return
	}
	if first := w.model.repeated(ap); first != nil {
		w.counters.Add("retries with other content than a deleted event had", 1)
		ap.Attempts = slices.DeleteFunc(ap.Attempts, func(o Attempt) bool { return o == req })
		req.Append, first.Attempts = first, append(first.Attempts, req)
	}
}

// timestampTold returns the timestamp that the reply to an append must have for an event: a retry gets none of one
// that is deleted. told is the event in the reply.
func (req *Request) timestampTold(told *resp3.Value, r *Record) resp3.Value {
	h := req.horizonOf(r.Partition)
	if h.sees(r.erased) || h.sees(r.trimmed) || r.isDeleted() && field64(told, "timestamp") == 0 {
		return number(0)
	}
	return number(uint64(r.Timestamp))
}
