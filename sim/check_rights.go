package sim

import (
	"slices"

	"sierradb/commands/resp3"
	"sierradb/sim/plan"
	"sierradb/sim/rights"
)

// What a client gets is allowed by a file of users that its node had between the request and the reply, and what it is
// refused is forbidden by one (rule D10). A file stops counting when the node says that it uses a later one.

// explains reports whether one of the machine's files, from some one on, gives a verdict.
func (m *machine) explains(verdict string, since int, l rights.Login, needs rights.Rights) bool {
	return slices.ContainsFunc(m.files[since:], func(f rights.File) bool { return f.Verdict(l, needs) == verdict })
}

func (v *visitor) checkReply(c *order) *Violation {
	m, code := v.m, c.code()
	m.w.checked("D10 rights")
	if m.lacksFile {
		if code != "DENIED" && code != "UNAVAILABLE" {
			return violated("D10 rights", "node %d has no users, though the others have, and answers %s with %s",
				m.index, c, shorten(c.reply.String()))
		}
		return nil
	}
	login, verdict := c.login, ""
	switch {
	case c.words[0] == "RESET":
		login = rights.Root // anybody may
	case c.becomes != rights.Login{}:
		login = c.becomes
	}
	switch code {
	case "WRONGPASS":
		verdict = "NOAUTH"
	case "NOAUTH", "NOPERM":
		verdict = code
		if c.append != nil {
			c.append.Attempts[0].(*Request).Outcome = NotDone
		}
	case "BUSY":
		return nil // the limit on subscriptions comes before their streams
	case "", "UNAVAILABLE", "TIMEOUT", "NOTFOUND":
	default:
		if code != "TOOLARGE" || c.words[0] != "ETAPPEND" { // Buggify may cut the search short
			return violated("I15 errors", "%s is answered %s", c, c.reply.String())
		}
	}
	if code != "NOPERM" && code != "" && slices.Contains(workerCommands, c.words[0]) {
		return nil // the prefix of the group may not have been known
	}
	if !m.explains(verdict, c.since, login, c.needs) || verdict != "" && c.append != nil && c.append.Landed != nil {
		return violated("D10 rights", "%s of %v is answered %s by node %d, whose users were\n%v",
			c, login, shorten(c.reply.String()), m.index, m.files[c.since:])
	}
	switch {
	case code != "":
	case c.becomes != rights.Login{}:
		v.logins = append(v.logins, c.becomes)
	case c.words[0] == "ESUB" || c.words[0] == "EPSUB":
		v.subs[c.reply.Text()] = c
	default:
		events, _ := c.reply.Get("events")
		return v.checkEvents(c, events.Elems)
	}
	return nil
}

func (v *visitor) checkPush(push resp3.Value) *Violation {
	c := v.subs[push.Elems[1].Text()]
	if c == nil {
		return violated("D10 rights", "%s gets a push of a subscription that it was not granted: %s", v.id, push.String())
	}
	if push.Elems[0].Text() != "message" {
		return nil
	}
	c.pushes++
	return v.checkEvents(c, push.Elems[3:4])
}

// checkEvents demands that a command gets no event which was appended after its right had gone.
func (v *visitor) checkEvents(c *order, events []resp3.Value) *Violation {
	for _, ev := range events {
		v.m.w.checked("D10 revoked")
		name, _ := ev.Get("event_name")
		n, _, _ := plan.ParseEventName(name.Text())
		if since := max(c.since, v.m.fileAtAppend[n]); !v.m.explains("", since, c.login, c.needs) {
			return violated("D10 revoked", "%s of %v gets %s from node %d, whose users since that was sent were\n%v",
				c, c.login, name.Text(), v.m.index, v.m.files[since:])
		}
	}
	return nil
}

// checkHangup demands that a session ends only if one of its own logins has lost something.
func (v *visitor) checkHangup() *Violation {
	files := v.m.files
	for i := v.since + 1; i < len(files); i++ {
		if slices.ContainsFunc(v.logins, func(l rights.Login) bool { return files[i].Revokes(files[i-1], l) }) {
			return nil
		}
	}
	if v.m.lacksFile {
		return nil
	}
	return violated("D10 revoked", "%s of %v ends, though it has lost nothing by\n%v", v.id, v.logins, files[v.since:])
}

// checkStillThere demands that a session has ended whose password went a while ago, even if it is idle.
func (v *visitor) checkStillThere() *Violation {
	l := v.logins[len(v.logins)-1]
	if l != rights.Anonymous && len(v.waiting) == 0 && !v.m.explains("", v.m.fileInUse, l, rights.Rights{}) {
		return violated("D10 revoked", "%s of %v is still open at node %d", v.id, l, v.m.index)
	}
	return nil
}

// wrongDigest returns a node of which ECLUSTER STATE has not the digest of its file, or -1: two nodes have the same
// one exactly if they have the same file.
func (w *World) wrongDigest(state resp3.Value) int {
	w.checked("D10 digests")
	nodes, _ := state.Get("nodes")
	digest := func(i int) string {
		users, _ := nodes.Elems[i].Get("users")
		return users.Text()
	}
	file := func(i int) string { return w.machines[field64(&nodes.Elems[i], "node")].file().String() }
	for i := range nodes.Elems {
		for j := range nodes.Elems {
			if digest(i) == "" || digest(i) == digest(j) != (file(i) == file(j)) {
				return i
			}
		}
	}
	return -1
}
