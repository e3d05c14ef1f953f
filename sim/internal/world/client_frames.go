package world

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/sim/internal/model"
	"sierradb/sim/sched"
)

// The output of a session is cut into RESP frames as soon as it leaves the session. A frame is a reply, which belongs
// to the oldest unanswered request, or a push of a subscription. A push is checked when it leaves, against what is
// committed at that moment. The client sees a frame later, when all of its bytes have arrived.

// frame is a reply or a push.
type frame struct {
	value   resp3.Value
	size    int      // in bytes
	replyTo *Request // nil: it is a push, or the refusal of half a request

	// Of a push:
	sub      *Subscription
	source   *source // source of a message
	position uint64  // position of its event
}

// isPush says whether a frame is a push. RESP2 has no type for pushes, so there a push is an array with first elements
// that no reply has.
func isPush(v *resp3.Value) bool {
	if v.Kind == resp3.KindPush {
		return true
	}
	if v.Kind != resp3.KindArray || len(v.Elems) < 3 || v.Elems[0].Kind != resp3.KindSimple ||
		v.Elems[1].Kind != resp3.KindSimple {
		return false
	}
	switch v.Elems[0].Text() {
	case "message", "subscribe", "closed", "passed":
		return true
	}
	return false
}

// CutFrames cuts new output of a session into frames, and checks each frame. consumed is the number of input bytes that
// the session has consumed since its last output.
func (cn *Conn) CutFrames(out []byte, consumed int) {
	w := cn.w
	cn.consumed += consumed
	cn.runAcks()
	cn.decoder.Feed(out)
	for w.Violation == nil {
		before := cn.decoder.Buffered()
		v, ok, err := cn.decoder.Next()
		if err != nil {
			w.Violate(model.Violated("replies", "%s sends bytes that are no reply: %v", cn.ID, err))
			return
		}
		if !ok {
			break
		}
		f := &frame{value: v, size: before - cn.decoder.Buffered()}
		switch {
		case isPush(&v):
			w.Violate(cn.pushLeft(f))
		case len(cn.Unanswered) == 0 && cn.Closing && ErrorCode(v) == "BUSY":
			// Half a request stood at the end, and more of it did not come in time: see halfClose.
		case len(cn.Unanswered) == 0:
			w.Violate(model.Violated("replies", "%s sends a reply that nobody asked for: %v", cn.ID, v))
			return
		default:
			f.replyTo = cn.Unanswered[0]
			cn.Unanswered = cn.Unanswered[1:]
			f.takeTrimmed()
			w.Violate(f.unpack())
			w.Violate(cn.replyLeft(f))
		}
		cn.frames = append(cn.frames, f)
	}
	cn.endAcks()
	if len(out) > 0 {
		cn.activeAt = w.Sched.Now()
	}
}

// replyLeft notes that a reply leaves the session, and updates the subscriptions that its request opens or ends.
func (cn *Conn) replyLeft(f *frame) *model.Violation {
	req := f.replyTo
	req.LeftAt, req.activeBefore = cn.w.Sched.Now(), cn.activeAt
	cn.activeAt = req.LeftAt // for the next reply, which may have waited for this one
	cn.protoNow = req.ProtoAfter
	if cn.announcing != nil {
		return model.Violated("D5 pushes", "%s is answered %s, but after the reply to %s its announcement must come first",
			req, Shorten(f.value.String()), cn.announcing.Request)
	}
	req.noteMustRefuse()
	failed := f.value.IsError()
	switch {
	case req.Bad:
	case req.Sub != nil:
		return cn.subscriptionOpened(req.Sub, &f.value)
	case req.AcksSub != nil:
		req.acksState = req.AcksSub.State
		if req.Workload.Name == "EUNSUB" && !failed {
			req.AcksSub.end()
		}
	case req.Workload != nil && req.Workload.Name == "RESET" && !failed:
		for _, sub := range cn.Subs {
			if sub.Alive() || sub.State == subClosed {
				sub.end()
			}
		}
	}
	return nil
}

// subscriptionOpened checks the reply to ESUB or EPSUB. For a subscription to the latest events, it notes all places at
// which the node may have started.
func (cn *Conn) subscriptionOpened(sub *Subscription, v *resp3.Value) *model.Violation {
	if v.IsError() {
		sub.State, sub.endedAt = subRefused, cn.w.Sched.Steps()
		return nil
	}
	live := cn.LiveSubscriptions()
	if v.Kind != resp3.KindSimple || len(v.Str) != 36 || cn.subscriptionOf(v.Text()) != nil {
		return model.Violated("D5 pushes", "%s is answered %s, expected the id of a new subscription", sub.Request, v)
	}
	sub.ID, sub.State = v.Text(), subReplied
	cn.announcing = sub
	for _, s := range sub.Sources {
		if s.latest {
			s.starts = LengthsIn(s.records(cn.w.Model), cn.stepsOf(sub.Request, cn.w.Model.BucketOf(s.Partition)))
			for n := range s.records(cn.w.Model) {
				if cn.Machine.Checkers.Ranges.CorruptRangeIn(s.Partition) && cn.w.Excuse("events in a corrupt range") {
					s.starts = append(s.starts, n)
				}
			}
		}
	}
	if sub.ownPosition {
		sub.opened(cn.w)
	}
	cn.w.Counters.Add("subscriptions", 1)
	return cn.w.Checkers.subscriptions.checkSubscriptions(sub, live)
}

// stepsOf returns the steps in which the session may have looked at a bucket for a
// request whose reply leaves now: after the earlier appends of the connection and
// before the later ones (rule S15).
func (cn *Conn) stepsOf(req *Request, bucket int) StepRange {
	m := cn.w.Model
	iv := StepRange{From: req.SeesUpTo(bucket), To: cn.w.Sched.Steps() + 1}
	for _, f := range cn.frames { // replies that have not reached the client
		if f.replyTo != nil && f.replyTo.Append != nil && !f.value.IsError() && f.replyTo.Append.Landed != nil &&
			f.replyTo.concerns(m, bucket) {
			iv.From = max(iv.From, f.replyTo.Append.Step)
		}
	}
	for _, later := range cn.Unanswered {
		ap := later.Append
		if ap != nil && !later.Bad && ap.Landed != nil && len(ap.Attempts) == 1 && later.concerns(m, bucket) {
			iv.To = min(iv.To, ap.Step)
		}
	}
	return iv
}

// pushLeft checks a push that leaves the session.
func (cn *Conn) pushLeft(f *frame) *model.Violation {
	w := cn.w
	w.Checked("D5 pushes")
	w.Counters.Add("pushes", 1)
	kind, id := "", ""
	if len(f.value.Elems) > 2 {
		kind, id = f.value.Elems[0].Text(), f.value.Elems[1].Text()
	}
	what := Shortened{&f.value}
	if cn.announcing != nil && (kind != "subscribe" || id != cn.announcing.ID) {
		return model.Violated("D5 pushes", "%s pushes %s between the reply to %s and its announcement",
			cn.ID, what, cn.announcing.Request)
	}
	f.sub = cn.subscriptionOf(id)
	if f.sub == nil {
		return model.Violated("D5 pushes", "%s pushes %s, but no reply told of a subscription with this id", cn.ID, what)
	}
	switch f.sub.State {
	case subClosed:
		return model.Violated("D5 pushes", "%s pushes %s after the end of the subscription of %s", cn.ID, what, f.sub.Request)
	case subEnded:
		return model.Violated("D5 pushes", "%s pushes %s, but the client ended the subscription of %s, and was told so",
			cn.ID, what, f.sub.Request)
	}
	return w.Checkers.pushLeft(f, kind)
}

// runAcks notes which acknowledgements the session has run. A command runs when it is cut from the input, and EACK
// waits for nothing, so the amount of consumed input shows which have run.
func (cn *Conn) runAcks() {
	for len(cn.acks) > 0 && cn.acks[0].endsAt <= cn.consumed {
		req := cn.acks[0]
		cn.acks = cn.acks[1:]
		if sub := req.AcksSub; sub.Alive() {
			sub.ackedMin = max(sub.ackedMin, sub.countUpTo(req.Cursor))
			sub.newAcks = append(sub.newAcks, req.Cursor)
		}
	}
}

// endAcks is called at the end of an output in which acknowledgements ran: an acknowledgement covers only events that
// were sent by then.
func (cn *Conn) endAcks() {
	for _, sub := range cn.Subs {
		if sub.newAcks != nil {
			sub.ackedMax = sub.acked()
			sub.newAcks = nil
		}
	}
}

// acked is how many messages the session may regard as acknowledged now.
func (sub *Subscription) acked() uint64 {
	n := sub.ackedMax
	for _, cursor := range sub.newAcks {
		n = max(n, sub.countUpTo(cursor))
	}
	return n
}

func (sub *Subscription) end() { sub.State, sub.endedAt = subEnded, sub.Conn.w.Sched.Steps() }

// Receive takes bytes that have reached the client, and hands the client each frame that is complete.
func (cn *Conn) Receive(piece []byte) {
	cn.arrived += len(piece)
	for cn.w.Violation == nil && !cn.dead && len(cn.frames) > 0 && cn.arrived >= cn.frames[0].size {
		f := cn.frames[0]
		cn.frames = cn.frames[1:]
		cn.arrived -= f.size
		if f.replyTo != nil {
			cn.replyArrived(f)
		} else if !f.value.IsError() {
			cn.client.pushArrived(f)
		}
	}
}

// replyArrived checks the latency and the size of a reply, and hands the reply to the client.
func (cn *Conn) replyArrived(f *frame) {
	w, req := cn.w, f.replyTo
	cn.Waiting = cn.Waiting[1:]
	w.Checked("replies")
	req.Reply, req.ReplySize = f.value, f.size
	req.Return, req.ReturnAt = w.Sched.Steps(), w.Sched.Now()
	w.Sched.Note(func() string {
		return "<- " + req.Name() + " " + Shorten(f.value.String())
	}, sched.NoteReply, uint64(req.Client), uint64(req.N))
	w.Checkers.replyArrived(req)
	cn.noteOldest()
	cn.client.answered(req)
}

// Clients ask for pages in any form. A packed page is decoded as docs/internals/packed-pages.md says, and turned into
// the list of maps that it stands for. So every check of a page holds for all forms.

// pageForm is how a reply to EREAD or EPREAD shows its events.
type pageForm uint8

const (
	listOfMaps pageForm = iota
	PackedAlone
	packedWithPositions
)

// Form returns the form that a request asks for. The options that choose the form are the last arguments.
func (req *Request) Form() pageForm {
	switch n := len(req.Args); {
	case n < 5 || !IsOption(req.Args[0], "EREAD") && !IsOption(req.Args[0], "EPREAD"):
	case IsOption(req.Args[n-1], "PACKED"):
		return PackedAlone
	case IsOption(req.Args[n-1], "WITHPOSITIONS"):
		return packedWithPositions
	}
	return listOfMaps
}

// unpack replaces a packed reply by the reply that it stands for.
func (f *frame) unpack() *model.Violation {
	req := f.replyTo
	if req.packed != nil && !f.value.IsError() {
		return f.unpackResults()
	}
	if req.Form() == listOfMaps || f.value.IsError() {
		return nil
	}
	_, hasPosition := f.value.Get("position")
	events, err := unpackEvents(&f.value, hasPosition && req.Form() == packedWithPositions)
	if err != nil {
		return model.Violated("replies", "%s is answered with a packed page in which %v: %s", req, err,
			Shorten(f.value.String()))
	}
	first := slices.IndexFunc(f.value.Elems, func(v resp3.Value) bool { return v.Text() == "data" })
	f.value.Elems = append(f.value.Elems[:first], SimpleValue("events"), resp3.Value{Kind: resp3.KindArray, Elems: events})
	return nil
}

// packedColumn is the unread rest of one string of a packed page.
type packedColumn struct {
	rest  []byte
	short bool // it has ended too early
}

func (c *packedColumn) take(n int) string {
	if n < 0 || n > len(c.rest) {
		c.short = true
		return ""
	}
	s := string(c.rest[:n])
	c.rest = c.rest[n:]
	return s
}

func (c *packedColumn) text() string {
	s := c.take(bytes.IndexByte(c.rest, 0))
	c.take(1)
	return s
}

func unpackEvents(page *resp3.Value, withPositions bool) ([]resp3.Value, error) {
	var data, heads, texts, tags, positions packedColumn
	columns := []*packedColumn{&data, &heads, &texts, &tags, &positions}
	names := []string{"data", "heads", "texts", "tags", "positions"}
	for i, name := range names {
		v, ok := page.Get(name)
		columns[i].rest = v.Str
		if ok != (name != "positions" || withPositions) {
			return nil, fmt.Errorf("%s is missing, or was not asked for", name)
		}
	}
	size := int(Field64(page, "head_size"))
	if size < 44 || len(heads.rest)%size != 0 {
		return nil, errors.New("heads has no whole number of heads")
	}
	events := []resp3.Value{} // nil would be a null
	for le := binary.LittleEndian; len(heads.rest) > 0; {
		h := []byte(heads.take(size))
		id := texts.text()
		key := texts.text()
		transaction := texts.text()
		if transaction == "" {
			transaction = id
		}
		ev := resp3.Value{Kind: page.Kind}
		add := func(name string, v resp3.Value) { ev.Elems = append(ev.Elems, SimpleValue(name), v) }
		if withPositions {
			add("position", BulkValue(positions.text()))
		}
		add("event_id", SimpleValue(id))
		add("partition_key", SimpleValue(key))
		add("partition_id", NumberValue(uint64(le.Uint16(h[32:]))))
		add("transaction_id", SimpleValue(transaction))
		add("partition_sequence", NumberValue(le.Uint64(h)))
		add("stream_version", NumberValue(le.Uint64(h[8:])))
		add("timestamp", NumberValue(le.Uint64(h[16:])))
		add("stream_id", BulkValue(texts.text()))
		add("event_name", BulkValue(texts.text()))
		add("metadata", BulkValue(data.take(int(le.Uint32(h[24:])))))
		add("payload", BulkValue(data.take(int(le.Uint32(h[28:])))))
		if committed := le.Uint64(h[36:]); committed != 0 {
			add("commit_time", NumberValue(committed))
		}
		list := resp3.Value{Kind: resp3.KindArray}
		for range le.Uint16(h[34:]) {
			list.Elems = append(list.Elems, BulkValue(tags.text()))
		}
		if list.Elems != nil {
			add("tags", list)
		}
		events = append(events, ev)
	}
	for i, c := range columns {
		if c.short || len(c.rest) > 0 {
			return nil, fmt.Errorf("%s does not match the heads", names[i])
		}
	}
	return events, unpackDueTimes(page, events)
}

// unpackDueTimes adds the due times of a packed page to its events.
func unpackDueTimes(page *resp3.Value, events []resp3.Value) error {
	const size = 12
	dues, has := page.Get("dues")
	if has && (len(dues.Str) == 0 || len(dues.Str)%size != 0) {
		return errors.New("dues is empty, or has no whole number of records")
	}
	for record := range slices.Chunk(dues.Str, size) {
		i := int(binary.LittleEndian.Uint32(record))
		if i >= len(events) {
			return errors.New("dues does not match the heads")
		}
		events[i].Elems = append(events[i].Elems, SimpleValue("due"), NumberValue(binary.LittleEndian.Uint64(record[4:])))
	}
	return nil
}

// In RESP2 a pushed event looks like a reply. So on a RESP2 connection with a subscription, the node refuses each
// command whose reply could be mistaken for an event. Most simulated clients send HELLO 3 before they subscribe. The
// others try the refused commands, and end their subscriptions when they want to go on.

// besideEvents are the commands that the node runs even on a RESP2 connection with a subscription.
var besideEvents = []string{"ESUB", "EPSUB", "EACK", "EUNSUB", "PING", "RESET", "QUIT"}

// refusing lists the subscriptions for which a request would be refused if it were sent now. The refusal is not
// certain: the node may end a subscription before the request arrives, or may never have opened it.
func (cn *Conn) refusing() (list []*Subscription) {
	if cn.Proto != resp3.RESP2 || cn.pushFrames {
		return nil
	}
	for _, sub := range cn.Subs {
		if !sub.givenUp && (sub.State == SubAsked || sub.Alive()) {
			list = append(list, sub)
		}
	}
	return list
}

// noteRefusing notes in an outgoing request the subscriptions for which the node may refuse it.
func (cn *Conn) noteRefusing(req *Request) {
	if req.Args != nil && !slices.Contains(besideEvents, strings.ToUpper(string(req.Args[0]))) {
		req.refusing = cn.refusing()
	}
}

// noteGivenUp notes the subscriptions that a request ends.
func (cn *Conn) noteGivenUp(req *Request) {
	switch {
	case req.Workload.Name == "RESET":
		for _, sub := range cn.Subs {
			sub.givenUp = true
		}
	case req.Workload.Name == "EUNSUB" && req.AcksSub != nil:
		req.AcksSub.givenUp = true
	}
}

// noteMustRefuse is called when the reply to a request leaves. A subscription that is alive now was also alive when the
// request ran, because later commands are answered later. The node then had to refuse the request.
func (req *Request) noteMustRefuse() {
	for _, sub := range req.refusing {
		req.mustRefuse = req.mustRefuse || sub.Alive()
	}
}

// SpeakRESP3 usually switches a client that is about to subscribe to RESP3, in which pushes differ from replies.
func (g *Gen) SpeakRESP3() {
	if cn := g.Client.Conn; cn.Proto == resp3.RESP2 && !cn.pushFrames && len(cn.refusing()) == 0 && g.Chance(7, 8) {
		cn.Send(g.Hello(3))
	}
}
