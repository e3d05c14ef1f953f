package sim

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/route"
)

// pulled is what a request for the next events behind a position asks for: EREAD or EPREAD with one or with LATEST, and
// EPREAD with * or with a list.
type pulled struct {
	stream     *event.StreamKey    // nil: partitions
	partitions []event.PartitionID // ascending; nil: all
	from       *pullPosition       // nil: from the beginning, or the end
	text       string              // that it was written as
	goOn       string              // position that an error has named, "" for none
	got        []*Record           // the events of its reply
	filter     *filter
	since      int64 // of FROM TIME, else 0
	numbered   bool  // with a filter, of one partition from a sequence on: there are no positions
	latest     bool
	foreign    bool // the position is one of another store
	forked     bool // the position is one of another history of the store: of what came after an older backup was restored
	unknown    bool // nobody knows what the position means: it is that of another run of the script
}

// pullPosition is what the model knows of a position that the store has handed out.
type pullPosition struct {
	partitions []event.PartitionID
	streams    bool         // only some streams of them were read: nothing else can go on from there
	filter     *filter      // only a reader with the same one can go on from there
	places     []placeRange // by bucket; with a filter, other events than it wants may have been passed, too
}

// at returns the position of a reader at some places.
func (p *pulled) at(places []placeRange) *pullPosition {
	return &pullPosition{partitions: p.partitions, streams: p.stream != nil, filter: p.filter, places: places}
}

func (p *pullPosition) clone() *pullPosition {
	at := *p
	at.places = slices.Clone(p.places)
	return &at
}

func (p *pullPosition) isExact() bool {
	return !slices.ContainsFunc(p.places, func(p placeRange) bool { return p.lo != p.hi })
}

func (p *pullPosition) covers(id event.PartitionID) bool {
	return p.partitions == nil || slices.Contains(p.partitions, id)
}

// exactPosition draws a position that goes up to a certain event of each bucket, and covers partitions. It returns nil
// if there is none, or events are lost.
func (g *Gen) exactPosition() (string, *pullPosition) {
	h := &g.w.positions
	if len(h.texts) == 0 || g.w.model.lostAny() {
		return "", nil
	}
	text := h.texts[g.Intn(len(h.texts))]
	at := h.known[text]
	if at.streams || at.filter != nil || !at.isExact() {
		return "", nil
	}
	return text, at
}

// lostAny says whether damage has taken events from the model, so that places in the log have moved.
func (m *Model) lostAny() bool {
	return m.lostOwn || slices.ContainsFunc(m.partitions, func(p *partitionLog) bool { return p.lostEvents })
}

// placeRange says up to which event of a bucket a position goes: one from lo to hi, since LATEST was somewhere in
// between.
type placeRange struct{ lo, hi logPlace }

// logPlace is an event of a bucket, or the beginning.
type logPlace struct {
	entry uint64
	next  event.Sequence // that comes after the event, in the partition of the entry
}

func (p logPlace) isBefore(r *Record) bool {
	return p.entry < r.Index || p.entry == r.Index && p.next <= r.Sequence
}

// rest returns those of some records of a bucket, in the order of its log, that come behind the place.
func (p logPlace) rest(records []*Record) []*Record {
	if i := slices.IndexFunc(records, p.isBefore); i >= 0 {
		return records[i:]
	}
	return nil
}

// pull makes an EPREAD with a position.
func (g *Gen) pull() *Request {
	w := g.w
	p := &pulled{filter: g.filter()}
	selector := "*"
	if g.Chance(1, 3) {
		selector = g.partitionRange()
		p.partitions = partitionsOf(selector, g.knobs.Partitions)
	}
	from := "0"
	switch n := len(w.positions.texts); {
	case g.Chance(1, 8):
		from, p.latest = g.mixCase("LATEST"), true
	case g.Chance(1, 8):
		from, p.since = g.mixCase("TIME"), g.since()
	case n > 0 && g.Chance(7, 8):
		// Mostly where somebody has just been.
		text := w.positions.texts[n-1-g.Intn(min(n, choose(g.Rand, 1, 1, 4, 1000)))]
		at := w.positions.known[text]
		if at.streams {
			break
		}
		if from, p.from, p.text = text, at, text; at.partitions != nil {
			p.partitions = at.partitions
			selector = listOf(at.partitions)
		}
		if at.filter != nil {
			p.filter = at.filter
		}
		if g.Chance(1, 30) {
			from, p.foreign = foreign(text, g.knobs.Buckets, g.knobs.Partitions), true
		} else if g.Chance(1, 30) {
			from, p.forked = g.w.model.forked(text, p)
		}
	}
	req := g.read("EPREAD", event.Selection{Kind: event.PullEvents})
	req.Pulled = p
	opts := g.pollOptions(req, 0)
	opts[0] = [2]string{"FROM", from}
	req.Selection.From, req.Selection.To = 0, 0
	req.Args = withTime(append(argv(g.mixCase("EPREAD"), selector), g.withFilter(opts, p.filter)...), p.since)
	return req
}

// pullStream makes an EREAD that goes on behind a position of a read of everything, or from LATEST or a time.
func (g *Gen) pullStream() *Request {
	name, keyed := g.streamToRead()
	id := route.PartitionOf(name.Key, g.knobs.Partitions)
	p := &pulled{stream: &name, partitions: []event.PartitionID{id}, latest: true}
	from := g.mixCase("LATEST")
	if text, at := g.exactPosition(); at != nil && at.covers(id) {
		from, p.from, p.text, p.latest = text, at, text, false
	} else if g.Chance(1, 3) {
		from, p.since, p.latest = "TIME", g.since(), false
	}
	req := g.read("EREAD", event.Selection{Kind: event.PullEvents, Stream: name, Partition: id})
	req.Pulled = p
	opts := g.pollOptions(req, 0)
	opts[0] = [2]string{"FROM", from}
	if g.givesKey(name, keyed) {
		opts = append(opts, [2]string{"PARTITION_KEY", g.keyText(name.Key, name.ID)})
	}
	req.Args = withTime(append(argv(g.mixCase("EREAD"), name.ID), g.shuffled(opts)...), p.since)
	return req
}

// foreign returns a position as another store would have handed it out.
func foreign(text string, buckets, partitions int) string {
	at, err := event.ParsePosition([]byte(text), buckets, partitions)
	if err != nil {
		panic("sim: a position of the store can't be read: " + err.Error())
	}
	at.Cluster++
	return at.String()
}

// forked returns a position as the store would have handed it out if its log had gone on differently before that place,
// and false if it covers no event. Then it is the position itself.
func (m *Model) forked(text string, p *pulled) (string, bool) {
	at, err := event.ParsePosition([]byte(text), len(m.buckets), len(m.partitions))
	if err != nil {
		panic("sim: a position of the store can't be read: " + err.Error())
	}
	differs := false
	for b := range at.Places {
		if place := &at.Places[b]; place.CRC > 1 && m.reads(p, b) {
			place.CRC--
			differs = true
		}
	}
	return at.String(), differs
}

// reads says whether a request asks for events of a bucket.
func (m *Model) reads(p *pulled, bucket int) bool {
	for id := range m.partitions {
		if m.partitions[id].bucket == bucket &&
			(p.partitions == nil || slices.Contains(p.partitions, event.PartitionID(id))) {
			return true
		}
	}
	return false
}

// mustFail says whether a position has to be refused. Nobody can tell histories apart by a log that is damaged there,
// or is misread there again and again.
func (p *pulled) mustFail(req *Request) bool {
	if p == nil || !p.forked {
		return p != nil && p.foreign
	}
	m := req.Conn.machine
	return req.code() != "" || !m.failuresExplainRead(req) && !(m.wasDamaged() && m.w.excuse("position in a damaged log"))
}

func listOf(partitions []event.PartitionID) string {
	var items []string
	for _, p := range partitions {
		items = append(items, strconv.Itoa(int(p)))
	}
	if len(items) == 1 { // one alone would be read by sequence if the position were a number
		return items[0]
	}
	return strings.Join(items, ",")
}

// partitionsOf returns what a selector of EPSUB or EPREAD names, ascending; nil for all, or if it is malformed.
func partitionsOf(selector string, partitions int) (list []event.PartitionID) {
	var sub subscription
	if sub.selectPartitions(selector, partitions); len(sub.sources) == partitions {
		return nil
	}
	for _, s := range sub.sources {
		list = append(list, s.partition)
	}
	slices.Sort(list)
	return list
}

// readPull reads the words of a scripted EPREAD that is not for all events of one partition by sequence. It returns
// false if it is.
func (req *Request) readPull(partitions int) bool {
	selector, stream := string(req.Args[1]), isOption(req.Args[0], "EREAD")
	p, one := &pulled{}, stream
	if !stream {
		_, notNumber := strconv.ParseUint(selector, 10, 64)
		_, notKey := uuid.Parse(selector)
		p.partitions, one = partitionsOf(selector, partitions), notNumber == nil || notKey == nil
	}
	args := inPairs(req.Args)
	for i := 2; i+1 < len(args); i += 2 {
		if p.filter, _ = p.filter.with(args[i], args[i+1]); !isOption(args[i], "FROM") {
			continue
		}
		n, err := strconv.ParseUint(string(args[i+1]), 10, 64)
		if indexOfTime(req.Args) >= 0 {
			p.since = int64(n)
			continue
		}
		p.latest = isOption(args[i+1], "LATEST")
		p.numbered, p.unknown = err == nil && one, err != nil && !p.latest
	}
	if p.numbered && p.filter == nil {
		return false
	}
	req.Pulled = p
	return true
}

// handedOut are the positions that the store has returned.
type handedOut struct {
	texts []string
	known map[string]*pullPosition // as the last one who got it knows it
	exact map[string]*pullPosition // as the last one who knew all of its places
}

// note remembers a position. The same text can come twice, and then means the same.
func (h *handedOut) note(text string, at *pullPosition) {
	if h.known == nil {
		h.known, h.exact = make(map[string]*pullPosition), make(map[string]*pullPosition)
	}
	if h.known[text] == nil {
		h.texts = append(h.texts, text)
	}
	if h.known[text] = at; at.isExact() {
		h.exact[text] = at
	}
}

// best returns the most that is known of a position. A reader from LATEST may get one whose places others know better.
func (h *handedOut) best(text string) *pullPosition { return cmp.Or(h.exact[text], h.known[text]) }

// haveMoved says whether the words of a request have a position that means something else now, because damage has taken
// events from the model.
func (h *handedOut) haveMoved(m *Model, args [][]byte) bool {
	return m.lostAny() && slices.ContainsFunc(args, func(word []byte) bool { return h.known[string(word)] != nil })
}
