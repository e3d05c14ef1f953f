package session

import (
	"cmp"
	"slices"
	"strings"

	"sierradb/commands"
	"sierradb/commands/internal/link"
	"sierradb/core/access"
	"sierradb/core/event"
	"sierradb/core/status"
)

// Rights are checked twice: that of the Spec before a command is parsed, and the streams of its request before the
// store sees it. So no module has to check anything itself.

// errNoAuth begins as that of Redis does, which client libraries know.
var errNoAuth = commands.Errorf(commands.NoAuth,
	"Authentication required. Send AUTH <username> <password>, or HELLO 3 AUTH <username> <password>")

// neededRight returns the right that a command needs, and the name of the command or subcommand that needs it.
func neededRight(spec *commands.Spec, args [][]byte) (_ commands.Right, name string) {
	if len(spec.SubRights) > 0 && len(args) > 0 && len(args[0]) <= link.NameMax {
		sub := strings.ToUpper(string(args[0]))
		if own, ok := spec.SubRights[sub]; ok {
			return own, spec.Name + " " + sub
		}
	}
	return spec.Right, spec.Name
}

// mayPrecedeLogin reports whether a command prepares a connection, and needs no user.
func mayPrecedeLogin(spec *commands.Spec, args [][]byte) bool {
	right, _ := neededRight(spec, args)
	return right == commands.NeedsNothing && spec.Flags&commands.Connection != 0
}

// commandRefusal returns the error for a user who may not run a command, or nil.
func commandRefusal(u *access.User, spec *commands.Spec, args [][]byte) *commands.Error {
	right, name := neededRight(spec, args)
	switch {
	case right == commands.NeedsNothing:
		return nil
	case u == nil:
		return errNoAuth
	case right == commands.NeedsLogin, right == commands.NeedsRead && len(u.Read) > 0, right == commands.NeedsWrite &&
		len(u.Write) > 0,
		right == commands.NeedsAdmin && u.Admin, right == commands.NeedsDelete && len(u.Deletable()) > 0,
		right == commands.NeedsReadOrDelete && (len(u.Read) > 0 || len(u.Deletable()) > 0),
		right == commands.NeedsInspectAll && u.SeesReaders():
		return nil
	}
	return commands.Errorf(commands.NoPerm, "user %s may not run %s, which needs %s", u.Name, name, right)
}

// requestRefusal returns the error for a user who may not make a request, or nil.
func requestRefusal(u *access.User, r *request) *commands.Error {
	if u == nil {
		return errNoAuth
	}
	if r.catchesUp {
		return nil
	}
	if r.append != nil {
		for i := range r.append.Transaction.Events {
			if p := (access.Pattern{Text: r.append.Transaction.Events[i].Stream}); !u.Write.Cover(p) {
				return commands.Errorf(commands.NoPerm, "user %s may not write %s, but has write=%s", u.Name, p, grantedFor(p,
					u.Write))
			}
		}
		if c := r.append.Transaction.Unless; c != nil { // a refusal tells of events
			if why := partitionRefusal(u, &c.Filter); why != nil {
				return commands.Errorf(commands.NoPerm, "UNLESS needs the right to read what it searches: %s", why.Text)
			}
		}
		return nil
	}
	return kindOf(r.query).refusal(u, r.query)
}

// restrictAnswer applies the rights to the parts of an answer that the request could not be checked for.
func (c *call) restrictAnswer() {
	switch q := c.req.query; {
	case q == nil:
	case q.Kind == event.UseGroup:
		c.groupAnswered()
	case q.Kind == event.GetEvent:
		c.refuseUnreached()
	case q.Kind == event.Delete && c.User != nil:
		c.hideForeignRules()
	}
}

func noRefusal(*access.User, *event.Query) *commands.Error { return nil }

// allStreamsRefusal is for queries that name no stream, and so may return any.
func allStreamsRefusal(u *access.User, _ *event.Query) *commands.Error {
	return readRefusal(u, access.AllStreams)
}

func streamRefusal(u *access.User, q *event.Query) *commands.Error {
	return readRefusal(u, access.Pattern{Text: q.Stream.ID})
}

func prefixRefusal(u *access.User, q *event.Query) *commands.Error {
	return readRefusal(u, access.Pattern{Text: q.Prefix, Prefix: true})
}

func partitionScanRefusal(u *access.User, q *event.Query) *commands.Error {
	return partitionRefusal(u, q.Filter)
}

func subscriptionRefusal(u *access.User, q *event.Query) *commands.Error {
	return sourcesRefusal(u, q.Subscription.Sources, q.Filter)
}

func pullRefusal(u *access.User, q *event.Query) *commands.Error {
	if q.Limit == 0 && q.Pull.Sources[0].Stream == nil {
		return nil // a position and no event, which a reader of some streams needs to begin
	}
	return sourcesRefusal(u, q.Pull.Sources, q.Filter)
}

func clientsRefusal(u *access.User, _ *event.Query) *commands.Error {
	return adminRefusal(u, "list or close connections")
}

// listRefusal asks less for the readers than for the connections, which have the addresses of the clients.
func listRefusal(u *access.User, q *event.Query) *commands.Error {
	switch {
	case !status.ClientsOf(q).AllNodes:
		return clientsRefusal(u, q)
	case u.SeesReaders():
		return nil
	}
	return commands.Errorf(commands.NoPerm, "user %s may not list the readers, which needs %s", u.Name,
		commands.NeedsInspectAll)
}

// failuresRefusal lets a user report and see the failures of its own read models, whose events it may read.
func failuresRefusal(u *access.User, q *event.Query) *commands.Error {
	if status.FailuresOf(q).Failure.User == u.Name {
		return nil
	}
	return adminRefusal(u, "see or report the failures of other users")
}

func clusterRefusal(u *access.User, _ *event.Query) *commands.Error {
	return adminRefusal(u, "change the cluster")
}

func adminRefusal(u *access.User, action string) *commands.Error {
	if u.Admin {
		return nil
	}
	return commands.Errorf(commands.NoPerm, "user %s may not %s, which needs %s", u.Name, action, commands.NeedsAdmin)
}

// groupRefusal checks what is known of a group request before the store has found the group.
func groupRefusal(u *access.User, q *event.Query) *commands.Error {
	switch g := q.Group; {
	case g.Op == event.DropGroup && !u.Admin:
		return adminRefusal(u, "drop a group")
	case g.Op == event.MoveGroup && !u.Admin:
		return adminRefusal(u, "move a group")
	case g.Op == event.ListGroups || u.MayUseGroup(g.Group.Name):
	case !u.MayInspectGroup(g.Group.Name):
		return commands.Errorf(commands.NoPerm, "user %s may not use group %q, but has groups=%s", u.Name, g.Group.Name,
			u.Groups)
	case worksInGroup(q):
		return commands.Errorf(commands.NoPerm,
			"user %s may only inspect group %q: to take its events or to change it, the user needs "+
				"the group in groups=", u.Name, g.Group.Name)
	}
	return nil
}

// worksInGroup says whether a group request takes events or changes the group, and does not only look at it.
func worksInGroup(q *event.Query) bool { return groupWrites(q) || q.Group.Op == event.ReadGroup }

// readerRefusal keeps a user who may only read from taking the jobs of a group. 0.11.0 has let such a user work in
// groups, so this begins with format 8.
func (s *Session) readerRefusal(u *access.User, q *event.Query) *commands.Error {
	if q == nil || q.Kind != event.UseGroup || !u.OnlyReads() || !worksInGroup(q) || s.store.Format() < event.Format8 {
		return nil
	}
	return commands.Errorf(commands.NoPerm, "user %s may only read, so it may not take the events of group %q or change "+
		"it: to allow that, add the group to the user's line, as groups=NAME", u.Name, q.Group.Group.Name)
}

// granted writes a user's patterns for an error, which must not look cut off if there are none.
func granted(s access.Streams) string { return cmp.Or(s.String(), "(none)") }

// grantedFor is granted for the refusal of some streams. If those have the snapshots of granted streams, it also names
// the pattern that the user lacks, which is hard to guess: the clients put an id without braces into braces.
func grantedFor(refused access.Pattern, s access.Streams) string {
	for _, own := range s {
		braced := "{" + own.Text
		if !own.Prefix {
			braced += "}"
		}
		for _, text := range []string{own.Text, braced} {
			if p := (access.Pattern{Text: "snapshot-" + text, Prefix: own.Prefix}); (access.Streams{p}).Cover(refused) {
				return granted(s) + "; for the snapshots of " + own.String() + ", add the pattern " + p.String()
			}
		}
	}
	return granted(s)
}

// restrictGroup lets the store check the right to read the streams of a group, since only the store knows their prefix.
// A Refusal that the command has set can restrict the request further.
func (c *call) restrictGroup() {
	user, g := c.User, c.req.query.Group
	own := g.Refusal
	c.req.ownRefusal = own
	g.Again = false
	g.Groups = nil
	g.Refusal = func(prefix string) error {
		why := readRefusal(user, access.Pattern{Text: prefix, Prefix: true})
		passes := why == nil || g.Op == event.ListGroups && g.All // groupAnswered has to see the hidden groups, too
		switch {
		case passes && own != nil:
			return c.askOwnRefusal(prefix)
		case passes:
			return nil
		case g.Op == event.CreateGroup && (prefix == g.Group.Filter.Prefix ||
			slices.Contains(g.Group.Filter.OtherPrefixes, prefix)):
			return why
		}
		// The prefix may say more than the user is meant to know.
		return commands.Errorf(commands.NoPerm, "user %s may not read all streams of group %q, but has read=%s",
			user.Name, g.Group.Name, granted(user.Read))
	}
}

// groupAnswered undoes restrictGroup, and removes the groups from a list that the user may not inspect, or
// whose streams it may not read.
func (c *call) groupAnswered() {
	g := c.req.query.Group
	g.Refusal = c.req.ownRefusal
	if g.Op != event.ListGroups {
		return
	}
	g.Groups = slices.DeleteFunc(g.Groups, func(found *event.Group) bool {
		isHidden, mayGetWrites := !c.User.MayInspectGroup(found.Name), false
		for i := range found.Filter.PrefixCount() {
			streams := access.Pattern{Text: found.Filter.PrefixAt(i), Prefix: true}
			isHidden = isHidden || !c.User.Read.Cover(streams)
			mayGetWrites = mayGetWrites || c.User.Write.Overlap(streams)
		}
		if g.All && isHidden && mayGetWrites {
			c.req.query.Err = commands.Errorf(commands.NoPerm, "user %s may not inspect a group for streams that it may "+
				"write: that needs the group in inspect=, and its streams in read=", c.User.Name)
		}
		return isHidden
	})
}

func sourcesRefusal(u *access.User, sources []event.Source, f *event.Filter) *commands.Error {
	for i := range sources {
		if sources[i].Stream == nil {
			return partitionRefusal(u, f)
		}
		if why := readRefusal(u, access.Pattern{Text: sources[i].Stream.ID}); why != nil {
			return why
		}
	}
	return nil
}

func partitionRefusal(u *access.User, f *event.Filter) *commands.Error {
	if f == nil {
		return readRefusal(u, access.AllStreams)
	}
	for i := range f.PrefixCount() {
		if why := readRefusal(u, access.Pattern{Text: f.PrefixAt(i), Prefix: true}); why != nil {
			return why
		}
	}
	return nil
}

func readRefusal(u *access.User, p access.Pattern) *commands.Error {
	switch {
	case u.Read.Cover(p):
		return nil
	case p == access.AllStreams:
		return commands.Errorf(commands.NoPerm,
			"this request may return any stream, so it needs read=*, and user %s has read=%s; "+
				"name a stream, or use PREFIX where the command has it", u.Name, granted(u.Read))
	}
	return commands.Errorf(commands.NoPerm, "user %s may not read %s, but has read=%s", u.Name, p, grantedFor(p, u.Read))
}
