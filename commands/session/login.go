package session

import (
	"cmp"
	"slices"
	"strings"

	"sierradb/commands"
	"sierradb/commands/resp3"
	"sierradb/core/access"
	"sierradb/core/fact"
)

// identity is who the client of a session is. All of its logins are valid under the node's access policy (its users and
// their rights), unless revoked is set.
type identity struct {
	policy *access.Policy // of the node, when the present step began
	login  access.Login
	// earlier are logins that the connection had before, and that may still have a request or subscription open. After
	// RESET they are also why a client that is nobody has a place.
	earlier []access.Login
	revoked bool // the session is closing, and its client gets no more events
}

// limitsBeforeLogin are enough for HELLO with all of its options.
var limitsBeforeLogin = resp3.Limits{Args: 10, Bulk: 16 << 10, Command: 16 << 10, Inline: 16 << 10}

// errRevoked makes clients connect again. Only then is it known whether they may still do what they did.
var errRevoked = commands.Errorf(commands.Unavailable,
	"the password or a right of this connection was revoked: connect and log in again")

// logIn makes the client a user. After an error it is who it was.
func (s *Session) logIn(name, password string) *commands.Error {
	users := s.policy.Users
	name = cmp.Or(name, access.DefaultName) // redis-cli sends an empty name for redis://:password@host
	if login := users.Login(name, password); login.User != nil {
		if why := s.admit(login.User, true); why != nil {
			return why
		}
		s.become(login)
		s.admitted = true
		return nil
	}
	refused := &fact.LoginRefused{Address: s.o.Address}
	if users.Has(name) {
		refused.User = strings.Clone(name)
	}
	s.env.Hooks.Observe(refused)
	if users == access.Everybody {
		return commands.Errorf(commands.WrongPass,
			"invalid username-password pair or user is disabled. This node has no users")
	}
	return commands.Errorf(commands.WrongPass, "invalid username-password pair or user is disabled.")
}

// become changes the login for all commands after the one that is being run.
func (s *Session) become(login access.Login) {
	if login == s.login {
		return
	}
	s.admitted = false
	if s.outstanding() == 1 && len(s.subs.list) == 0 && login.User != nil {
		s.earlier = nil
	} else if s.login.User != nil && !slices.Contains(s.earlier, s.login) {
		s.earlier = append(s.earlier, s.login)
	}
	s.setLogin(login)
}

func (s *Session) setLogin(login access.Login) {
	s.login, s.hasNews = login, true
	if login.User == nil {
		s.reader.SetLimits(limitsBeforeLogin)
		return
	}
	s.reader.SetLimits(s.o.Limits)
	if !s.o.Spare && !s.isSurplus {
		s.env.Out.LoggedIn = true
	}
}

// adopt takes a new access policy. A session that has lost a password or a right ends; a session that has gained a
// right goes on.
func (s *Session) adopt(p *access.Policy) {
	valid := p.Denied == nil || s.policy == nil
	s.policy, s.mayStartWaiting = p, true
	if s.outstanding()+len(s.subs.list) == 0 && s.login.User != nil {
		s.earlier = nil
	}
	for i := range s.earlier {
		login, ok := p.Users.Renew(s.earlier[i])
		s.earlier[i], valid = login, valid && ok
	}
	login, ok := p.Users.Renew(s.login)
	if ok && valid {
		s.setLogin(login)
		if s.admitted {
			s.meter.Admit(login.User, s.env.Now) // for the new rate; a connection that counts already is never refused
		}
	} else {
		s.revoke()
	}
	s.refuseWaiting()
}

// revoke ends the session. Appends that the store has begun still get their replies.
func (s *Session) revoke() {
	s.env.Hooks.Sometimes("commands/login-revoked")
	s.revoked, s.closing = true, true
	s.closeSubscriptions(errRevoked)
	s.store.CancelWaits(s.env, true)
}

// policyRefusal returns why the access policy forbids a request that the store has not seen yet, or nil.
func (s *Session) policyRefusal(r *request) error {
	switch {
	case s.policy.Denied != nil:
		return s.policy.Denied
	case s.revoked:
		return errRevoked
	case s.policy.Unavailable != nil && r.concernsEvents():
		return s.policy.Unavailable
	}
	return nil
}

// awaitsPolicy reports whether a request has to wait for its user's rate, or until the node knows whom it may serve.
func (s *Session) awaitsPolicy(r *request) bool {
	return r.isDelayed || s.policy.Undecided && r.concernsEvents()
}
