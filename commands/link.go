package commands

import (
	"sierradb/commands/internal/link"
	"sierradb/core/event"
	"sierradb/core/status"
)

// Link is how a session of the package sierradb/commands/session runs the commands of its connection. A module has no
// use for it.
type Link struct {
	set     *Set
	options *Options
	conn    *Conn
	node    describer
	args    Args

	partitions int    // of the store
	cluster    uint32 // the id of the cluster, in the short form that positions contain
}

// describer is the part of a session's store that describes the node.
type describer interface {
	Info() Info
	Format() event.StoreFormat
	Usage() []InfoSection
}

// Init prepares the link of a new connection. It fills in the defaults of the options, and resets conn.
func (l *Link) Init(set *Set, options *Options, conn *Conn, node describer) {
	*l = Link{set: set, options: options, conn: conn, node: node}
	*options = options.withDefaults()
	conn.reset(options)
}

// Start is called before the first command.
func (l *Link) Start(info Info) { l.partitions, l.cluster = info.Partitions, info.Cluster }

// Find returns the index of a module in the set, by its name in any case.
func (l *Link) Find(name []byte) (module int, ok bool) { return l.set.find(name) }

// IsBuiltin reports whether the module with an index is one of [Builtin].
func (l *Link) IsBuiltin(module int) bool { return module < l.set.builtin }

// NewCall returns the call of a command that begins.
func (l *Link) NewCall(session link.Session, state *link.Call) Call {
	return Call{link: l, session: session, state: state}
}

// Parse lets cmd read its arguments. wordsMax is limits.arguments, and eventsMax how many events of a transaction there
// is memory for, or 0 for any number.
func (l *Link) Parse(c *Call, cmd Command, words [][]byte, wordsMax, eventsMax int) (link.Parsed, error) {
	l.args.reset(c.spec(), words, l.partitions)
	l.args.wordsMax = wordsMax
	if transaction, ok := cmd.(*emappend); ok {
		transaction.eventsMax = eventsMax
	}
	err := cmd.Parse(&l.args)
	parsed := link.Parsed{AfterTick: l.args.afterTick}
	switch cmd := cmd.(type) {
	case *eappend:
		parsed.Transaction = &cmd.req.Transaction
	case *emappend:
		parsed.Transaction = &cmd.req.Transaction
		if cmd.lacksMemory() {
			parsed.TooManyEvents = cmd.count
		}
	case etick:
		parsed.RunsAgain = true
	}
	return parsed, err
}

// DropArgs forgets the arguments, each of which would keep all of a large command in memory.
func (l *Link) DropArgs() { l.args.words, l.args.keyOwner = nil, nil }

// MarkReply returns the state of a reply, for RewindReply.
func (*Link) MarkReply(c *Call) link.ReplyMark {
	mark := link.ReplyMark{Length: len(c.state.Buf)}
	if c.page != nil {
		mark.Events, mark.Cut = c.page.events, c.page.cutByBytes
	}
	return mark
}

// RewindReply takes out of a reply what a request has added that the session will repeat.
func (*Link) RewindReply(c *Call, before link.ReplyMark, isFirstRequest bool) {
	switch state := c.state; {
	// Run and earlier requests may have begun the reply.
	case (!isFirstRequest || c.page == nil || before.Events > 0) && state.Code == "":
		state.Buf = state.Buf[:min(before.Length, len(state.Buf))]
		if c.page != nil {
			c.page.events, c.page.cutByBytes = before.Events, before.Cut
		}
	case c.page != nil:
		c.page.Begin(c)
	default:
		state.Buf, state.Start = state.Buf[:0], 0
	}
}

// ListSize returns the most bytes that a reply with a list of clients or readers takes.
func (*Link) ListSize(list *status.ClientsRequest) int {
	return clientListSize(list.Clients) + clientListSize(list.Reconnecting) + readersSize(list.Readers)
}
