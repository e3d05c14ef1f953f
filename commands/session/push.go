package session

import (
	"sierradb/commands"
	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/internal/base/lending"
)

// The session's part in subscriptions: it shares the output of the connection fairly among them
// and ends them.

// pushTurn is how many bytes one subscription may push before the others get their turn.
const pushTurn = 64 << 10

// pushesMustWait reports whether no subscription may push now: because the output is half full,
// so that replies to commands always have room, or because one subscription has used up its
// turn while others are waiting, or because several wait for the memory of a push.
func (s *Session) pushesMustWait() bool {
	return s.unsent >= s.pushRoom || s.loanFor == forPushes || s.turnBytes >= pushTurn && len(s.subs.blocked) > 0
}

// pushBuffer returns the output of this step with room for a push.
func (s *Session) pushBuffer() []byte {
	out := &s.env.Out
	if n := len(out.Output); cap(out.Output)-n < zeroCopyMin && (n >= zeroCopyMin || s.expectedPushes > zeroCopyMin) {
		// For more than a few pushes, a buffer from the runner is worth it.
		out.Output = append(s.env.Buffer(max(4*n, s.expectedPushes+s.expectedPushes/8)), out.Output...)
	}
	return out.Output
}

// notePushes updates the estimate of how much output the next step will have, and charges the user's rate.
func (s *Session) notePushes() {
	s.expectedPushes = max(len(s.env.Out.Output), s.expectedPushes/2)
	if s.meter.Rate() > 0 && s.meter.Owed() > 0 {
		s.chargePushes()
	}
}

// pushWritten stores the output after a push was appended to it.
func (s *Session) pushWritten(b []byte) {
	if s.unsent == 0 {
		s.lastProgress = s.env.Now
	}
	n := len(b) - len(s.env.Out.Output)
	s.env.Out.Output = b
	s.unsent += n
	s.meter.Pending.BytesOut += uint64(n)
	s.turnBytes += n
}

// appendPush appends the header of a push of n elements. In RESP2 that is an array, as for
// Redis's channels, except for redis-cli, which understands pushes in RESP2 too.
func (s *Session) appendPush(b []byte, n int) []byte {
	proto := s.pushProto
	if s.conn.RedisCLI {
		proto = resp3.RESP3
	}
	return resp3.AppendPush(b, proto, n)
}

// startSubscription starts a subscription after its reply was sent.
func (s *Session) startSubscription(u *subscription) {
	s.subs.opened(u)
	s.subs.add(u)
	s.hasNews = s.hasNews || len(s.subs.list) == 1
	s.pushWritten(u.appendConfirmed(s.env.Out.Output, len(s.subs.list)))
	switch {
	case u.epoch != s.subs.epoch:
		s.unsubscribe(u) // a RESET has come in the meantime
	case s.revoked:
		s.closeSubscription(u, errRevoked)
	case s.draining:
		s.closeSubscription(u, errClosing)
	default:
		s.store.Resume(s.env, &u.request)
	}
}

// errClosing is the reason for ending subscriptions when the node shuts down.
var errClosing = commands.Errorf(commands.Unavailable, "the node is closing")

// eventsAcked resumes a subscription whose window was full, if there is room again.
func (s *Session) eventsAcked(u *subscription) {
	if u.windowFull && u.sent-u.acked < u.window {
		u.windowFull = false
		s.turnBytes = 0
		s.store.Resume(s.env, &u.request)
	}
}

// resumeBlocked resumes subscriptions that wait for room in the output, until it is half full.
func (s *Session) resumeBlocked() {
	for n := len(s.subs.blocked); n > 0 && s.unsent < s.pushRoom && s.loanFor != forPushes && s.pushesAt == 0; n-- {
		u := s.subs.blocked[0]
		left := copy(s.subs.blocked, s.subs.blocked[1:])
		s.subs.blocked[left] = nil
		s.subs.blocked = s.subs.blocked[:left]
		if s.waitsForLoan(u) {
			s.subs.blocked = append(s.subs.blocked, u)
			continue
		}
		u.blocked = false
		s.turnBytes = 0
		s.store.Resume(s.env, &u.request)
	}
}

// unsubscribe ends a subscription without telling the client.
func (s *Session) unsubscribe(u *subscription) {
	if s.waitsForLoan(u) {
		s.pushFor = nil
		s.env.Tell(lending.MemoryBudget, actor.Event{Kind: lending.LoanWithdrawal})
	}
	s.subs.remove(u)
	s.store.Unsubscribe(s.env, &u.request)
}

// closeSubscription ends a subscription and tells the client why.
func (s *Session) closeSubscription(u *subscription, why *commands.Error) {
	s.env.Hooks.Sometimes("commands/subscription-closed")
	s.unsubscribe(u)
	s.pushWritten(u.appendClosed(s.env.Out.Output, why))
}

// closeSubscriptions ends all subscriptions and tells the client why.
func (s *Session) closeSubscriptions(why *commands.Error) {
	for len(s.subs.list) > 0 {
		s.closeSubscription(s.subs.list[0], why)
	}
}

// unsubscribeAll ends all subscriptions without telling the client, including those that are
// being opened.
func (s *Session) unsubscribeAll() {
	s.subs.epoch++
	s.subs.awaited = 0
	for len(s.subs.list) > 0 {
		s.unsubscribe(s.subs.list[0])
	}
}
