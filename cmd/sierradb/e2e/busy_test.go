// This file uses go-redis, which is slow to compile.

//go:build !short

package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"sierradb/core/access"
	"sierradb/internal/testkit/slowtest"
)

// TestBusyUser finds and limits a user as docs/operating/troubleshooting.md says.
func TestBusyUser(t *testing.T) {
	slowtest.Skip(t)
	file := "default admin=yes\nbatch " + access.HashOf("pw").String() + " write=*"
	users := writeConfig(t, file+"\n")
	s := start(t, t.TempDir(), "--users", users, "--set", "log.slow_ms=1")
	batch := dial(t, s.addr)
	batch.must(t, "HELLO", "3", "AUTH", "batch", "pw", "SETNAME", "importer")
	admin := redis.NewClient(&redis.Options{Addr: s.addr})
	defer admin.Close()
	large := strings.Fields("EMAPPEND {a}" + strings.Repeat(" {a}photo Made", 10_000))
	eventually(t, "status and the slow log name the client", func() bool {
		batch.must(t, large...)
		_, status, _ := runTool(t, "status", s.addr)
		slow := fmt.Sprint(admin.SlowLogGet(t.Context(), -1).Val())
		return strings.Contains(status, "busy client: user batch, name importer, from 127.0.0.1, 1 connection to node 0") &&
			strings.Contains(slow, "[EMAPPEND {a}photo ... (user batch, 10000 events)]")
	})

	if err := os.WriteFile(users, []byte(file+" connections=1 rate=100\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	wantTool(t, 0, "", "status", s.addr, "--users", users, "--wait", "60s")
	eventually(t, "status shows that a second connection is refused", func() bool {
		if v, _ := dial(t, s.addr).Do("AUTH", "batch", "pw"); !strings.Contains(v.Text(), "user batch has connections=1") {
			t.Fatalf("a second connection gets %s", v.String())
		}
		_, status, _ := runTool(t, "status", s.addr)
		return strings.Contains(status, "limited by connections=")
	})
	eventually(t, "the rate delays the client", func() bool {
		batch.must(t, "EAPPEND", "photo-1", "Made", "PAYLOAD", strings.Repeat("x", 50<<10))
		list := admin.ClientList(t.Context()).Val()
		return strings.Count(list, "tot-delay-ms=0") < strings.Count(list, "tot-delay-ms=")
	})
}
