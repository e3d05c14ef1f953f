package wire

import (
	"errors"
	"math"
	"strings"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/core/varint"
)

// How a node reads a bucket through the read server of another one: see package remote.

// Packet is a message of a conversation. It is encoded as its numbers in the order of the fields, a byte of flags
// (1 Missing, 2 Over), and the body with its length before it.
type Packet struct {
	Conversation uint64 // drawn by the node that asks
	ReadServer   uint64 // drawn by the read server when it hears of the conversation; the other side sends 0
	Number       uint64 // of this packet if it has a body, from 1; else of the last one that had
	Acked        uint64 // up to this number, all packets of the other side have arrived
	Missing      bool   // the one after that has not, though a later one has
	Over         bool   // the sender has ended the conversation, or does not know it
	Body         []byte // asks or replies, each with its length before it
}

// AppendPacket appends a packet to dst.
func AppendPacket(dst []byte, p *Packet) []byte {
	dst = varint.Append(dst, p.Conversation, p.ReadServer, p.Number, p.Acked)
	return varint.AppendBytes(append(dst, flags(p.Missing, p.Over)), p.Body)
}

// DecodePacket decodes a packet.
func DecodePacket(b []byte) (Packet, error) {
	r := readerOf(b)
	p := Packet{Conversation: r.Uint(), ReadServer: r.Uint(), Number: r.Uint(), Acked: r.Uint()}
	r.flags(&p.Missing, &p.Over)
	p.Body = r.Bytes()
	return p, r.end()
}

// AppendItem appends an encoded ask or reply to the body of a packet.
func AppendItem(body, item []byte) []byte { return varint.AppendBytes(body, item) }

// Items takes the body of a packet apart.
func Items(body []byte) (items [][]byte, err error) {
	r := readerOf(body)
	for one := r.item(); one != nil; one = r.item() {
		items = append(items, one)
	}
	return items, r.end()
}

func flags(bits ...bool) (b byte) {
	for i, set := range bits {
		if set {
			b |= 1 << i
		}
	}
	return b
}

func (r *reader) flags(bits ...*bool) {
	b := r.byte()
	for i, set := range bits {
		*set = b&(1<<i) != 0
	}
}

// AskKind says what a read server is asked.
type AskKind uint8

// The kinds.
const (
	AskLookup  AskKind = iota + 1 // Selection; with event.Subscribe it makes a subscriber, which the ask's ID names
	AskFetch                      // the next events of Subscriber
	AskDrop                       // drop Subscriber; there is no reply
	AskNumbers                    // the numbers of the next events of Sources
)

// Ask is a question to a read server. It is encoded as id, kind, subscriber, a byte of flags (the booleans, in the
// order of the fields; the last says whether there is Behind), fetch limit, the selection, the sources, next, the
// place, and Since. AskFetch and AskDrop have nothing of what follows the fetch limit. Since version 6, FetchBytes,
// PreviewAbove and the filter come last. Since version 7, the byte 1 for Resume follows the filter, or a zero in its
// place. Zeros at the end are left out.
type Ask struct {
	ID         uint64
	Kind       AskKind
	Subscriber uint64

	AllPartitions, Known, AtEnd, Fetches, AtOnce bool
	FetchLimit                                   int
	Selection                                    event.Selection
	Sources                                      []event.Source
	Next                                         []uint64
	Behind                                       *event.Place
	Since                                        int64
	// about how large the reply to a fetch may be; 0: the read server decides
	FetchBytes int
	// PreviewAbove, with FetchBytes, asks for a Reply.Preview if the first frame has more bytes; 0: the frame is wanted.
	PreviewAbove int
	// Filter lets a subscriber or a backward scan skip events. An older read server ignores it, and sends all.
	Filter *event.Filter
	// Resume and BeforeRestore are those of a replica.Lookup. An older read server ignores them, and refuses the place.
	Resume, BeforeRestore bool
}

// LocatedMax is the most events, or streams, that an ask may want.
const LocatedMax = 1 << 12

// AppendAsk appends an ask to dst.
func AppendAsk(dst []byte, a *Ask) []byte {
	s := &a.Selection
	dst = varint.Append(dst, a.ID, uint64(a.Kind), a.Subscriber)
	dst = append(dst, flags(a.AllPartitions, a.Known, a.AtEnd, a.Fetches, a.AtOnce, s.Home, s.Reverse, a.Behind != nil))
	dst = varint.Append(dst, uint64(a.FetchLimit))
	if a.Kind == AskFetch || a.Kind == AskDrop {
		return a.appendFetchBytes(dst)
	}
	dst = varint.Append(dst, uint64(s.Kind), uint64(s.Partition), s.From, s.To, uint64(max(0, s.Limit)))
	dst = varint.AppendBytes(appendKey(append(dst, s.ID[:]...), s.Stream), s.Prefix)
	dst = varint.Append(dst, uint64(len(a.Sources)))
	for _, src := range a.Sources {
		dst = append(varint.Append(dst, uint64(src.Partition)), flags(src.Home, src.Stream != nil))
		if src.Stream != nil {
			dst = appendKey(dst, *src.Stream)
		}
	}
	dst = appendList(dst, a.Next)
	if a.Behind != nil {
		dst = appendPlace(dst, *a.Behind)
	}
	if a.Filter != nil || a.Resume {
		return a.appendFilterAndResume(varint.Append(dst, uint64(a.Since), uint64(a.FetchBytes), uint64(a.PreviewAbove)))
	}
	if a.Since != 0 || a.FetchBytes != 0 {
		dst = varint.Append(dst, uint64(a.Since))
	}
	return a.appendFetchBytes(dst)
}

func (a *Ask) appendFilterAndResume(dst []byte) []byte {
	if a.Filter != nil {
		dst = appendFilter(dst, a.Filter)
	} else {
		dst = append(dst, 0)
	}
	if a.Resume && a.BeforeRestore {
		dst = append(dst, 2)
	} else if a.Resume {
		dst = append(dst, 1)
	}
	return dst
}

func (a *Ask) appendFetchBytes(dst []byte) []byte {
	if a.FetchBytes == 0 {
		return dst
	}
	dst = varint.Append(dst, uint64(a.FetchBytes))
	if a.PreviewAbove == 0 {
		return dst
	}
	return varint.Append(dst, uint64(a.PreviewAbove))
}

func (r *reader) fetchBytes() int {
	if len(r.Rest) == 0 {
		return 0
	}
	return int(r.AtMost(math.MaxInt32))
}

// DecodeAsk decodes an ask. Nothing in it refers to b, since a subscriber outlives the message.
func DecodeAsk(b []byte) (Ask, error) {
	r := readerOf(b)
	a := Ask{ID: r.Uint(), Kind: AskKind(r.AtMost(math.MaxUint8)), Subscriber: r.Uint()}
	s, behind := &a.Selection, false
	r.flags(&a.AllPartitions, &a.Known, &a.AtEnd, &a.Fetches, &a.AtOnce, &s.Home, &s.Reverse, &behind)
	a.FetchLimit = int(r.AtMost(LocatedMax))
	if a.Kind == AskFetch || a.Kind == AskDrop {
		a.FetchBytes, a.PreviewAbove = r.fetchBytes(), r.fetchBytes()
		return a, r.end()
	}
	s.Kind, s.Partition = event.QueryKind(r.AtMost(math.MaxUint8)), r.partition()
	s.From = r.Uint()
	s.To = r.Uint()
	s.Limit = int(r.AtMost(LocatedMax))
	s.ID = r.id()
	s.Stream = r.key()
	s.Prefix = string(r.Bytes())
	for range r.Count(2) {
		src, stream := event.Source{Partition: r.partition()}, false
		r.flags(&src.Home, &stream)
		if stream {
			key := r.key()
			src.Stream = &key
		}
		a.Sources = append(a.Sources, src)
		if src.Home && !stream {
			r.Fail()
		}
	}
	a.Next = r.list()
	if behind {
		place := r.place()
		a.Behind = &place
	}
	if len(r.Rest) > 0 {
		a.Since = int64(r.AtMost(event.TimestampMax))
	}
	a.FetchBytes, a.PreviewAbove = r.fetchBytes(), r.fetchBytes()
	if len(r.Rest) > 0 && !r.goesOnWith(0) {
		a.Filter = r.filter()
	}
	a.BeforeRestore = r.goesOnWith(2)
	a.Resume = a.BeforeRestore || r.goesOnWith(1)
	if s.Kind == event.Subscribe && len(a.Next) != len(a.Sources) {
		r.Fail()
	}
	return a, r.end()
}

// Reply answers an ask. It is encoded as id, a byte of flags (Found, Broken), last, the three errors, the two places,
// next, and the streams, each as key, id, partition and last version. The events follow, up to a zero.
// Since version 4: first, and the retention policies, each as prefix, age and length. Since version 6, if there is a
// preview: 1, its place, source, partition, sequence and rank. Then, if there are skips: 2, their count, and the two
// numbers of each. Since version 7, if the store has format 6: 3, and the exact policies, which the first list leaves
// out. Then, if a subscriber has resumed at a fork: 4, and the list Lost. Then, if it is not 0: 5, and Purged.
// Since version 8, if the store has a format after 6: 6, and that format. Then, if it is not 0: 7, and Erased.
type Reply struct {
	ID                     uint64
	Found, Broken          bool
	First, Last            uint64
	Purged, Erased         uint64
	Rules                  []event.Rule
	Format                 segment.StoreFormat // of the store of the node, from 6 on; set only beside Rules
	Err, EndLost, FetchErr error
	Behind, FetchBehind    event.Place
	Next, Lost             []uint64
	Streams                []event.StreamEnd
	Events                 []Located
	Preview                *segment.Preview // of the next event, in place of Events
	PreviewSource          int32
	Skips                  []Skip // one for each event, or for the preview; empty if all are zero
}

// Skip says how an event was found for a subscriber with a filter.
type Skip struct {
	Events  uint64 // of its source, that were skipped right before it
	Lookups uint16 // in the index
}

// Located is an event of a reply. It is encoded as segment, offset, item, source, and the frame with its length before
// it.
type Located struct {
	Segment uint64
	Offset  int64
	Item    uint16
	Source  int32
	Frame   []byte // as it stands in the segment; nil: that of the event before it
}

// AppendReply appends a reply to dst, with events that AppendLocated has encoded in place of m.Events.
func AppendReply(dst []byte, m *Reply, events []byte) []byte {
	dst = varint.Append(append(varint.Append(dst, m.ID), flags(m.Found, m.Broken)), m.Last)
	dst = appendError(appendError(appendError(dst, m.Err), m.EndLost), m.FetchErr)
	dst = appendList(appendPlace(appendPlace(dst, m.Behind), m.FetchBehind), m.Next)
	dst = varint.Append(dst, uint64(len(m.Streams)))
	for _, s := range m.Streams {
		dst = varint.Append(appendKey(dst, s.Stream), uint64(s.Partition), uint64(s.Last))
	}
	prefixes, exact := deletion.SplitRules(m.Rules)
	dst = appendRules(varint.Append(append(append(dst, events...), 0), m.First), prefixes)
	if p := m.Preview; p != nil {
		dst = appendPlace(append(dst, 1), p.Place)
		dst = varint.Append(dst, uint64(m.PreviewSource), uint64(p.Partition), uint64(p.Sequence), uint64(p.Rank))
	}
	if len(m.Skips) > 0 {
		dst = varint.Append(append(dst, 2), uint64(len(m.Skips)))
		for _, s := range m.Skips {
			dst = varint.Append(dst, s.Events, uint64(s.Lookups))
		}
	}
	if m.Format >= segment.Format6 {
		dst = appendRules(append(dst, 3), exact)
	}
	if len(m.Lost) > 0 {
		dst = appendList(append(dst, 4), m.Lost)
	}
	if m.Purged > 0 {
		dst = varint.Append(append(dst, 5), m.Purged)
	}
	if m.Format > segment.Format6 {
		dst = append(dst, 6, byte(m.Format))
	}
	if m.Erased > 0 {
		dst = varint.Append(append(dst, 7), m.Erased)
	}
	return dst
}

func appendRules(dst []byte, rules []event.Rule) []byte {
	dst = varint.Append(dst, uint64(len(rules)))
	for _, rule := range rules {
		dst = varint.Append(varint.AppendBytes(dst, rule.Prefix), uint64(rule.MaxAge), rule.MaxLength)
	}
	return dst
}

// rules adds a list of retention policies to those that were read before.
func (r *reader) rules(rules []event.Rule, exact bool) []event.Rule {
	for range r.Count(3) {
		rules = append(rules, event.Rule{
			Prefix: string(r.Bytes()), MaxAge: int64(r.AtMost(event.TimestampMax)), MaxLength: r.Uint(), Exact: exact,
		})
	}
	return rules
}

// AppendLocated appends an event of a reply to dst.
func AppendLocated(dst []byte, e Located) []byte {
	return varint.AppendBytes(varint.Append(dst, e.Segment, uint64(e.Offset), uint64(e.Item), uint64(e.Source)), e.Frame)
}

// DecodeReply decodes a reply into m, whose Events and Skips it reuses. Only their frames refer to b.
func DecodeReply(b []byte, m *Reply) error {
	r := readerOf(b)
	*m = Reply{ID: r.Uint(), Events: m.Events[:0], Skips: m.Skips[:0]}
	r.flags(&m.Found, &m.Broken)
	m.Last = r.Uint()
	m.Err = r.error()
	m.EndLost = r.error()
	m.FetchErr = r.error()
	m.Behind = r.place()
	m.FetchBehind = r.place()
	m.Next = r.list()
	for range r.Count(16 + 3) {
		s := event.StreamEnd{Stream: r.key(), Partition: r.partition(), Last: event.Version(r.Uint())}
		m.Streams = append(m.Streams, s)
	}
	for segment := r.Uint(); segment > 0; segment = r.Uint() {
		e := Located{
			Segment: segment, Offset: int64(r.AtMost(1 << 40)), Item: uint16(r.AtMost(math.MaxUint16)),
			Source: int32(r.AtMost(math.MaxInt32)), Frame: r.Bytes(),
		}
		m.Events = append(m.Events, e)
		if len(m.Events) > LocatedMax {
			r.Fail()
		}
	}
	if len(r.Rest) > 0 {
		m.First = r.Uint()
		m.Rules = r.rules(nil, false)
	}
	if r.goesOnWith(1) {
		p := &segment.Preview{Place: r.place()}
		m.Preview, m.PreviewSource = p, int32(r.AtMost(math.MaxInt32))
		p.Partition = r.partition()
		p.Sequence = event.Sequence(r.Uint())
		p.Rank = segment.Rank(r.Uint())
	}
	if r.goesOnWith(2) {
		for range r.Count(2) {
			m.Skips = append(m.Skips, Skip{r.AtMost(event.NoVersion), uint16(r.AtMost(math.MaxUint16))})
		}
		if len(m.Skips) != max(len(m.Events), 1) {
			r.Fail()
		}
	}
	if r.goesOnWith(3) {
		m.Format = segment.Format6
		m.Rules = r.rules(m.Rules, true)
	}
	if r.goesOnWith(4) {
		m.Lost = r.list()
	}
	if r.goesOnWith(5) {
		m.Purged = r.Uint()
	}
	if r.goesOnWith(6) {
		m.Format = segment.StoreFormat(r.byte())
	}
	if r.goesOnWith(7) {
		m.Erased = r.Uint()
	}
	return r.end()
}

// goesOnWith reads the next byte if it is b.
func (r *reader) goesOnWith(b byte) bool { return len(r.Rest) > 0 && r.Rest[0] == b && r.byte() == b }

// SkipOf returns the skip of an event, or with 0 that of the preview.
func (m *Reply) SkipOf(i int) Skip {
	if len(m.Skips) == 0 {
		return Skip{}
	}
	return m.Skips[i]
}

// An error is a byte that is 0 for none, or else its code as in an answer, and its text. After codeLost, the text is
// what is lost, and the next number and the cause follow. Texts have their length before them.
const codeLost = math.MaxUint8

func appendError(dst []byte, err error) []byte {
	if lost := (*event.LostError)(nil); errors.As(err, &lost) {
		dst, err = varint.AppendBytes(varint.AppendBytes(append(dst, codeLost), lost.What), lost.Next), lost.Why
	}
	if err == nil {
		return append(dst, 0)
	}
	return varint.AppendBytes(append(dst, codeOf(err)), err.Error())
}

func (r *reader) error() error {
	var lost *event.LostError
	code := r.byte()
	if code == codeLost {
		lost = &event.LostError{What: string(r.Bytes()), Next: string(r.Bytes())}
		code = r.byte()
	}
	var err error
	if code != 0 {
		err = errorOf(code, string(r.Bytes()))
	}
	if lost != nil {
		lost.Why = err
		return lost
	}
	return err
}

func appendKey(dst []byte, k event.StreamKey) []byte {
	return varint.AppendBytes(append(dst, k.Key[:]...), k.ID)
}

func (r *reader) key() event.StreamKey {
	return event.StreamKey{Key: r.id(), ID: strings.Clone(r.text())}
}

func (r *reader) partition() event.PartitionID { return event.PartitionID(r.AtMost(math.MaxUint16)) }

func appendPlace(dst []byte, p event.Place) []byte {
	return varint.Append(dst, p.Segment, uint64(p.Offset), uint64(p.Item), uint64(p.CRC))
}

func (r *reader) place() event.Place {
	return event.Place{
		Segment: r.Uint(), Offset: int64(r.AtMost(1 << 62)), Item: uint16(r.AtMost(math.MaxUint16)),
		CRC: uint32(r.AtMost(math.MaxUint32)),
	}
}

func appendList(dst []byte, numbers []uint64) []byte {
	return varint.Append(varint.Append(dst, uint64(len(numbers))), numbers...)
}

func (r *reader) list() (numbers []uint64) {
	for range r.Count(1) {
		numbers = append(numbers, r.Uint())
	}
	return numbers
}
