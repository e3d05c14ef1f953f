package server

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/core/access"
	"sierradb/internal/testkit/slowtest"
)

// TestBusyUser finds and limits a user as docs/operating/troubleshooting.md says.
func TestBusyUser(t *testing.T) {
	slowtest.Skip(t)
	file := "default admin=yes\nbatch " + access.HashOf("pw").String() + " write=*"
	users := e2e.WriteConfig(t, file+"\n")
	s := e2e.Start(t, t.TempDir(), "--users", users, "--set", "log.slow_ms=1")
	batch := e2e.Dial(t, s.Addr)
	batch.Must(t, "HELLO", "3", "AUTH", "batch", "pw", "SETNAME", "importer")
	admin := redis.NewClient(&redis.Options{Addr: s.Addr})
	defer admin.Close()
	large := strings.Fields("EMAPPEND {a}" + strings.Repeat(" {a}photo Made", 10_000))
	e2e.Eventually(t, "status and the slow log name the client", func() bool {
		batch.Must(t, large...)
		_, status, _ := e2e.RunTool(t, "status", s.Addr)
		slow := fmt.Sprint(admin.SlowLogGet(t.Context(), -1).Val())
		return strings.Contains(status,
			"busy client: user batch, name importer, from 127.0.0.1, 1 connection to node 0") &&
			strings.Contains(slow, "[EMAPPEND {a}photo ... (user batch, 10000 events)]")
	})

	if err := os.WriteFile(users, []byte(file+" connections=1 rate=100\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	e2e.WantTool(t, 0, "", "status", s.Addr, "--users", users, "--wait", "60s")
	e2e.Eventually(t, "status shows that a second connection is refused", func() bool {
		if v, _ := e2e.Dial(t, s.Addr).Do("AUTH", "batch", "pw"); !strings.Contains(v.Text(),
			"user batch has connections=1") {
			t.Fatalf("a second connection gets %s", v.String())
		}
		_, status, _ := e2e.RunTool(t, "status", s.Addr)
		return strings.Contains(status, "limited by connections=")
	})
	e2e.Eventually(t, "the rate delays the client", func() bool {
		batch.Must(t, "EAPPEND", "photo-1", "Made", "PAYLOAD", strings.Repeat("x", 50<<10))
		list := admin.ClientList(t.Context()).Val()
		return strings.Count(list, "tot-delay-ms=0") < strings.Count(list, "tot-delay-ms=")
	})
}
