package linear

import (
	"fmt"
	"strconv"
	"strings"

	"sierradb/core/event"
)

// addOperations makes the operations that porcupine is asked about.
func (p *Partition) addOperations() error {
	if err := p.order(); err != nil {
		return err
	}
	for _, a := range p.appends {
		if err := p.checkCondition(a); err != nil {
			return err
		}
		p.addAppend(a)
		for _, r := range a.Attempts {
			switch r.code() {
			case "WRONGVER":
				p.addAnswer(r, p.wrongVersionAt(a, r)...)
			case "IDCONFLICT":
				p.addAnswer(r, p.conflictAt(a, r)...)
			case "MATCHED":
				p.addAnswer(r, p.matchedAt(r)...)
			case "WRONGPOS":
				p.addAnswer(r, p.wrongFromAt(r)...)
			}
		}
	}
	for _, r := range p.reads {
		if holds, err := p.readAt(r); err != nil {
			return err
		} else if holds != p.anyLength() {
			p.addAnswer(r, holds)
		}
	}
	return nil
}

// addAppend records an append that was seen, however its attempts were answered: one
// of them did it, before the first that was acknowledged returned. One that nobody saw
// never landed.
func (p *Partition) addAppend(a *Append) {
	first, landed := p.first(a)
	if !landed {
		return
	}
	op := &operation{call: never, ret: never, first: first, events: len(a.Events)}
	for _, r := range a.Attempts {
		if r.Outcome == Refused {
			continue
		}
		if r.Call < op.call {
			op.call, op.client = r.Call, r.Client
		}
		if r.Outcome == Done {
			op.ret = min(op.ret, r.Return)
		}
	}
	p.ops = append(p.ops, op)
}

// addAnswer records an answer that changes nothing.
func (p *Partition) addAnswer(r *Request, holds ...lengths) {
	p.ops = append(p.ops, &operation{request: r, client: r.Client, call: r.Call, ret: r.Return, holds: holds})
}

// wrongVersionAt returns the lengths at which WRONGVER is the right answer: the event
// that it names fails there at the version it tells, no earlier event is sure to fail,
// and the append has not landed.
func (p *Partition) wrongVersionAt(a *Append, r *Request) (holds []lengths) {
	told, ok := versionIn(r.Error)
	if !ok {
		return nil
	}
	open := p.anyLength()
	if first, landed := p.first(a); landed {
		open.hi = min(open.hi, first)
	}
	before := make(map[string]uint64) // events of the transaction in a stream
	for i := range a.Events {
		ev := &a.Events[i]
		n := before[ev.Stream]
		sequences := p.streams[event.StreamKey{Key: a.Key, ID: ev.Stream}]
		isNamed := strings.Contains(r.Error, strconv.Quote(ev.Stream))
		if isNamed && !ev.Expected.Holds(event.Version(told)) && told >= n {
			holds = append(holds, open.and(p.exactly(sequences, told-n)))
		}
		open = open.and(p.mayHoldAt(a, ev, n, r))
		before[ev.Stream]++
	}
	return holds
}

// mayHoldAt returns the lengths at which an expectation holds or may hold soon: the
// node checks it against entries in flight, too, and answers a later event's failure
// before they are committed. They only add events, and they were asked for before the
// answer. n events of the transaction itself come before it in the stream.
func (p *Partition) mayHoldAt(a *Append, ev *event.NewEvent, n uint64, r *Request) lengths {
	var count uint64 // of events that the stream must have
	switch x := ev.Expected; {
	case x.Kind == event.Any || x.Kind == event.Exists && n > 0:
		return p.anyLength()
	case x.Kind == event.Empty && n > 0 || x.Kind == event.Exact && uint64(x.Version)+1 < n:
		return noLength
	case x.Kind == event.Exists:
		if p.eventsInFlight(a, ev.Stream, r.Return) == 0 {
			return noLength
		}
		return p.anyLength()
	case x.Kind == event.Exact:
		count = uint64(x.Version) + 1 - n
	}
	if p.eventsInFlight(a, ev.Stream, r.Return) < count {
		return noLength
	}
	return p.atMost(p.streams[event.StreamKey{Key: a.Key, ID: ev.Stream}], count)
}

// eventsInFlight counts the events that others asked to append to a stream of a's key
// up to a step.
func (p *Partition) eventsInFlight(a *Append, stream string, until uint64) (n uint64) {
	for _, other := range p.appends {
		if other == a || other.Key != a.Key || other.refused() || other.Attempts[0].Call > until {
			continue
		}
		for i := range other.Events {
			if other.Events[i].Stream == stream {
				n++
			}
		}
	}
	return n
}

// versionIn reads from a WRONGVER how many events the stream has, as the client packages do.
func versionIn(text string) (events uint64, ok bool) {
	text, ok = strings.CutPrefix(text, "WRONGVER current stream version is ")
	version, _, found := strings.Cut(text, " ")
	if version == "empty" {
		return 0, ok
	}
	n, err := strconv.ParseUint(version, 10, 63)
	return n + 1, ok && found && err == nil
}

// conflictAt returns the lengths at which IDCONFLICT is the right answer: the id that
// it names is taken by another append.
func (p *Partition) conflictAt(a *Append, r *Request) (holds []lengths) {
	for i := range a.Events {
		id := a.Events[i].ID.String()
		if e := p.byID[id]; a.Events[i].GivenID && e != nil && e.append != a && strings.Contains(r.Error, id) {
			holds = append(holds, lengths{int(e.Sequence) + 1, p.length})
		}
	}
	return holds
}

// readAt returns the lengths at which a read may see what it saw.
func (p *Partition) readAt(r *Request) (lengths, error) {
	q := &r.Selection
	sequences := p.all
	if q.Kind == event.ScanStream || q.Kind == event.LastVersion {
		sequences = p.streams[q.Stream]
	}
	switch {
	case q.Kind == event.GetEvent && len(r.Events) > 0:
		return p.atLeast(p.all, p.byID[r.Events[0].ID].Sequence+1), nil
	case q.Kind == event.GetEvent:
		if e := p.byID[q.ID.String()]; e != nil {
			return p.atMost(p.all, e.Sequence), nil
		}
		return p.anyLength(), nil
	case q.Kind == event.LastVersion || q.Kind == event.LastSequence:
		return p.exactly(sequences, r.Count), nil
	}
	first, n := q.From, uint64(len(r.Events))
	if q.Reverse && n > 0 {
		first = p.numberOf(q.Kind, r.Events[0].Name)
	}
	for i, e := range r.Events {
		number := first + uint64(i)
		if q.Reverse {
			number = first - uint64(i)
		}
		if err := p.inPlace(r, e.Name, number); err != nil {
			return noLength, err
		}
	}
	if q.Reverse && n > 0 {
		return p.pageBackwardsAt(r, sequences, first, n), nil
	}
	return p.pageAt(r, sequences, n), nil
}

// inPlace demands that the event of a page is the one with that number.
func (p *Partition) inPlace(r *Request, name string, number uint64) error {
	e := p.byName[name]
	if r.Selection.Kind == event.ScanPartition && e.Sequence == number {
		return nil
	}
	if r.Selection.Kind == event.ScanStream && e.Version == number &&
		r.Selection.Stream == (event.StreamKey{Key: e.append.Key, ID: e.append.Events[e.item].Stream}) {
		return nil
	}
	return fmt.Errorf("%s shows %s as event %d, it is at sequence %d, version %d", r, name, number, e.Sequence, e.Version)
}

// numberOf returns the sequence or the version of an event, as a scan of that kind counts.
func (p *Partition) numberOf(kind event.QueryKind, name string) uint64 {
	if kind == event.ScanPartition {
		return p.byName[name].Sequence
	}
	return p.byName[name].Version
}

// pageBackwardsAt returns the lengths at which a page of n events from first downwards is the
// right one: first is the end of the range, or the last event that there was.
func (p *Partition) pageBackwardsAt(r *Request, sequences []int, first, n uint64) lengths {
	q := &r.Selection
	left := first + 1 - q.From // events in the range from first downwards
	switch {
	case n > uint64(q.Limit) || first > q.To || first < q.From || r.More != (n < left):
		return noLength
	case first == q.To:
		return p.atLeast(sequences, first+1)
	}
	return p.exactly(sequences, first+1)
}

// pageAt returns the lengths at which a page of n events is the right one.
func (p *Partition) pageAt(r *Request, sequences []int, n uint64) lengths {
	q := &r.Selection
	end := q.From + n // number of the event after the page
	switch {
	case r.More && end > q.To || n > uint64(q.Limit):
		return noLength
	case r.More:
		return p.atLeast(sequences, end+1)
	case n == 0 && q.From > q.To:
		return p.anyLength()
	case n == 0:
		return p.atMost(sequences, q.From)
	case end > q.To:
		return p.atLeast(sequences, end)
	}
	return p.exactly(sequences, end)
}
