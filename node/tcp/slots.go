package tcp

import (
	"log/slog"
	"net"
	"slices"
	"time"

	"sierradb/commands"
	"sierradb/internal/base/shares"
	"sierradb/node"
)

// Which connections get a slot, one of the limited places of the server. A client that has logged in keeps its slot.
// All other connections are in Server.anonymous, and the oldest of them makes room for a newcomer: so connections that
// send nothing lock nobody out. When all slots are taken, a newcomer gets a spare one, in which only an admin may stay.

// stage is how far a connection has come.
type stage uint8

const (
	unknown       stage = iota // its first bytes have not come yet
	browsing                   // it speaks HTTP
	welcomed                   // it speaks HTTP, and has made a request that was allowed
	anonymous                  // it has a session, which waits for a login
	loggedIn                   // it has a session, and has logged in or needs not
	spare                      // it has a session beyond the limit, which waits for the login of an admin
	spareAdmin                 // that login has come
	spareOperator              // and after it a command of operators, so the client is no mere application
	stages
)

const (
	// spareMax is how many connections there may be beyond Options.MaxConnections. They are for admins, and for probes
	// of health: otherwise a node would be restarted for being busy.
	spareMax = 16
	// spareAdminsMax is how many of them admins may keep. The oldest makes room, since an admin may leak them, too.
	spareAdminsMax = 4
	// browsingMax is how many connections may speak HTTP.
	browsingMax = 128
)

var (
	errTooMany = commands.Errorf(commands.Err, "max number of clients reached")
	errLoading = commands.Errorf(commands.Loading, "the database is being opened, connect again in a moment")
	errLate    = commands.Errorf(commands.NoAuth,
		"Authentication required. This connection took too long: connect again, and log in at once")
)

const (
	fullMessage     = "connection refused: limits.connections is reached"
	noMemoryMessage = "connection refused: subscriptions, consumer groups and deletions leave no room in limits.memory"
)

// useMemory lets connections count in the memory of a database.
func (s *Server) useMemory(db *node.DB) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.memory.Set(0)
	s.memory = db.ConnectionMemory()
	s.countMemory()
}

// countMemory tells the database what the connections take. The caller holds s.mu.
func (s *Server) countMemory() { s.memory.Set(int64(len(s.conns)) * shares.ConnectionBytes) }

// slots returns how many connections the server may have now. The caller holds s.mu.
func (s *Server) slots() int {
	return int(min(int64(s.o.MaxConnections), s.memory.Most()/shares.ConnectionBytes))
}

// warnFull logs that a connection gets no slot. The caller holds s.mu.
func (s *Server) warnFull(c *conn) {
	if slots := s.slots(); slots < s.o.MaxConnections {
		s.warn(noMemoryMessage, c.raw, "limit", slots, "most_held_by", holder{s})
	} else {
		s.warn(fullMessage, c.raw, "limit", slots, "most_held_by", holder{s})
	}
}

// holder finds the user with the most connections, but only for a warning that is logged.
type holder struct{ s *Server }

// LogValue implements [slog.LogValuer].
func (h holder) LogValue() slog.Value {
	var most node.UserUsage
	if db := h.s.db.Load(); db != nil {
		for _, u := range db.Usage() {
			if u.Connections > most.Connections {
				most = u
			}
		}
	}
	return slog.StringValue(most.User)
}

// begin gives a new connection a slot.
func (s *Server) begin(nc net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.draining {
		nc.Close()
		return
	}
	if len(s.conns) >= s.slots()+spareMax && !s.evict(unknown, browsing, anonymous, spare) {
		s.evict(welcomed)
	}
	c := &conn{s: s, raw: nc, nc: nc}
	c.room.L = &c.mu
	c.anonymous = s.anonymous.PushBack(c)
	c.timer = time.AfterFunc(s.o.LoginTimeout, func() { s.expire(c) })
	s.conns[c] = struct{}{}
	s.count[unknown]++
	s.countMemory()
	s.done.Go(c.serve)
}

// evict closes the oldest connection without a login that is in one of the given stages, and reports whether there was
// such a connection. The caller holds s.mu.
func (s *Server) evict(of ...stage) bool {
	for e := s.anonymous.Front(); e != nil; e = e.Next() {
		if c := e.Value.(*conn); slices.Contains(of, c.stage) {
			s.freeSlot(c)
			if c.stage == unknown && !c.encrypted.Load() {
				s.warnFull(c)
				refuse(c.raw)
			} else {
				s.warn("a connection of HTTP, a spare one or one without a login is closed to make room", c.raw)
			}
			c.Abort()
			return true
		}
	}
	return false
}

// advance moves a connection without a login to another stage, unless it has lost its slot. The caller holds s.mu.
func (s *Server) advance(c *conn, to stage) bool {
	if c.anonymous == nil {
		return false
	}
	s.count[c.stage]--
	s.count[to]++
	c.stage = to
	if to == loggedIn {
		s.endVisit(c)
	}
	return true
}

func (s *Server) endVisit(c *conn) {
	if c.anonymous != nil {
		s.anonymous.Remove(c.anonymous)
		c.timer.Stop()
		c.anonymous = nil
	}
}

// freeSlot frees the slot of a connection, if it still has one. The caller holds s.mu.
func (s *Server) freeSlot(c *conn) {
	if _, ok := s.conns[c]; ok {
		delete(s.conns, c)
		s.countMemory()
		s.count[c.stage]--
		s.endVisit(c)
	}
}

// end frees the slot of a connection that is closed.
func (s *Server) end(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.freeSlot(c)
}

// browse counts a connection as one of HTTP.
func (s *Server) browse(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.count[browsing]+s.count[welcomed] >= browsingMax && !s.evict(browsing) {
		s.evict(welcomed)
	}
	return s.advance(c, browsing)
}

// connect gives a connection its session, or returns what its client is told instead.
func (s *Server) connect(c *conn) error {
	db := s.db.Load()
	if db == nil {
		return errLoading
	}
	if err := s.screen(c, db); err != nil {
		return err
	}
	if !s.seat(c, db) {
		return errTooMany
	}
	s.adopt(c)
	undo := c.useRecords()
	id, err := db.Connect(c) // not under s.mu, which a running session takes
	if err != nil {
		undo()
		return commands.Coded(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	c.db, c.id = db, id
	return nil
}

// seat decides which kind of session a connection gets. It returns false if the connection has lost its slot.
func (s *Server) seat(c *conn, db *node.DB) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.anonymous == nil || s.count[anonymous]+s.count[loggedIn] >= s.slots() && !s.evict(anonymous) {
		s.warnFull(c)
		c.isSpare = true
		return s.advance(c, spare)
	}
	if needsLogin(db) {
		return s.advance(c, anonymous)
	}
	return s.advance(c, loggedIn)
}

func needsLogin(db *node.DB) bool { return db.Policy().Users.Anonymous().User == nil }

// LoggedIn implements [node.GuardedConn]. The session of a spare connection calls it again for each command of
// operators.
func (c *conn) LoggedIn() {
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	switch {
	case c.stage == anonymous:
		c.s.advance(c, loggedIn)
	case c.stage == spare && c.anonymous != nil:
		if c.s.count[spareAdmin]+c.s.count[spareOperator] >= spareAdminsMax && !c.s.evict(spareAdmin) {
			c.s.evict(spareOperator)
		}
		c.s.advance(c, spareAdmin)
	case c.stage == spareAdmin:
		c.s.advance(c, spareOperator)
	}
}

// IsSpare tells [node.DB.Connect] whether the session is for an admin only.
func (c *conn) IsSpare() bool { return c.isSpare }

// expire ends a connection that has not logged in in time. Where nobody has to, pools may keep connections on which
// they have sent nothing yet. One that is silent gets no word: it may be a browser's, which would show it as a page.
func (s *Server) expire(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch db := s.db.Load(); {
	case c.anonymous == nil || c.stage == browsing || c.stage == welcomed || c.stage == spareAdmin,
		c.stage == spareOperator:
	case c.stage == spare:
		c.Abort()
	case db == nil || !needsLogin(db):
		c.timer.Reset(s.o.LoginTimeout)
	case c.stage == anonymous:
		db.Dismiss(c.id, errLate)
		c.timer = time.AfterFunc(2*lingerMax, c.Abort) // its client may read nothing
	default:
		c.Abort()
	}
}
