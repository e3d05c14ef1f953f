package tcp

import (
	"strings"
	"testing"
	"time"

	"sierradb/core/access"
)

const tooMany = "ERR max number of clients reached"

func withPasswords(users string) string {
	return strings.ReplaceAll(users, "#", access.HashOf("pw").String())
}

func TestSpare_AdminLogsIn(t *testing.T) {
	users := withPasswords("app # write=*\nroot # write=* admin=yes\n")
	_, addr := byDefault.servePort(t, Options{MaxConnections: 1, LoginTimeout: time.Hour}, users, "")
	leaked := dial(t, addr).want("AUTH app pw", "OK")
	dial(t, addr).want("AUTH root pw", "OK").want("EAPPEND a One", "UNAVAILABLE max number").wantEnd("")
	for range 2 * spareMax { // admins leak connections, too
		dial(t, addr).want("AUTH root pw", "OK")
	}
	operator := dial(t, addr).want("HELLO 3 AUTH root pw", "sierradb").want("CLIENT LIST", "user=app")
	for range 2 * spareMax {
		dial(t, addr).want("AUTH root pw", "OK").want("CLIENT SETNAME pool", "OK")
		dial(t, addr).want("HELLO 3 AUTH app pw", tooMany).wantEnd("")
	}
	dial(t, addr).want("CLIENT LIST", tooMany)
	operator.want("CLIENT KILL USER app", "1")
	leaked.wantEnd("")
}

func TestSpare_WithoutUsers(t *testing.T) {
	_, addr := byDefault.servePort(t, Options{MaxConnections: 1, LoginTimeout: time.Hour}, "", "")
	dial(t, addr).want("HELLO 3 SETNAME leaky", "sierradb")
	dial(t, addr).want("HELLO 3", tooMany)
	dial(t, addr).want("CLIENT SETINFO LIB-NAME redis-py", tooMany)
	dial(t, addr).want("EAPPEND a One", tooMany)
	dial(t, addr).want("CLIENT LIST", "name=leaky")
	dial(t, addr).want("HELLO 3 SETNAME sierradb-status", "sierradb").want("ECLUSTER", "nodes up")
}

func TestConnections_OfTheDefaultUserLockNobodyOut(t *testing.T) {
	users := withPasswords("default connections=1\napp # connections=1\n")
	_, addr := byDefault.servePort(t, Options{}, users, "")
	dial(t, addr).want("PING", "PONG")
	dial(t, addr).want("PING", "user default has connections=1").wantEnd("")
	dial(t, addr).want("AUTH app pw", "OK").want("AUTH app pw", "OK").want("RESET", "RESET").want("PING", tooMany)
}

func TestConnections_LockNoAdminOut(t *testing.T) {
	users := withPasswords("default # write=* admin=yes connections=1\n")
	s, addr := byDefault.servePort(t, Options{LoginTimeout: time.Hour}, users, "")
	first := dial(t, addr).want("AUTH pw", "OK")
	dial(t, addr).want("AUTH pw", "OK").want("EAPPEND a One", "UNAVAILABLE max number")
	surplus := dial(t, addr).want("AUTH pw", "OK").want("CLIENT LIST", "user=default")
	for _, c := range s.all() {
		s.expire(c)
	}
	surplus.wantEnd("")
	first.want("EAPPEND a One", "event_id")
}
