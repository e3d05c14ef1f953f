package clients

import (
	"bytes"
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

// TestClients has the client libraries that people use connect with their
// default settings, append, and read back. Each script does the same and prints
// "ok" as its last line; a script that stops early has not shown anything.
func TestClients(t *testing.T) {
	python := os.Getenv("SIERRADB_E2E_PYTHON")
	if python == "" {
		python = "python3"
	}
	for _, client := range []struct {
		name    string
		command []string
	}{
		{"redis-py_protocol=2", []string{python, "redis_py.py", "2"}},
		{"redis-py_protocol=3", []string{python, "redis_py.py", "3"}},
		{"redis-py_subscriptions_protocol=2", []string{python, "redis_py_sub.py", "2"}},
		{"redis-py_subscriptions_protocol=3", []string{python, "redis_py_sub.py", "3"}},
		{"sierradb-client", []string{os.Getenv("SIERRADB_E2E_RUST")}},
		{"redis-py_product_document", []string{python, "product.py"}},
		{"node-redis", []string{"node", "node_redis.cjs"}},
		{"node-redis_RESP=3", []string{"node", "node_redis.cjs", "3"}},
		{"ioredis", []string{"node", "ioredis.cjs"}},
		{"jedis", []string{"java", "Jedis.java"}},
	} {
		t.Run(client.name, func(t *testing.T) {
			e2e.NeedClients(t)
			if client.command[0] == "" {
				t.Skip("SIERRADB_E2E_RUST is not set: .ci/clients builds the program for .ci/long, where " +
					"there is a Rust toolchain of 2024 or later")
			}
			s := e2e.Start(t, "")
			_, port, err := net.SplitHostPort(s.Addr)
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 2*e2e.Patience)
			defer cancel()
			cmd := exec.CommandContext(ctx, client.command[0], client.command[1:]...)
			cmd.Dir = filepath.Join("../testdata", "clients")
			cmd.Env = append(os.Environ(), "PORT="+port)
			var out bytes.Buffer
			cmd.Stdout, cmd.Stderr = &out, &out
			if err := cmd.Run(); err != nil {
				t.Fatalf("%v: %v\n%s", client.command, err, &out)
			}
			if lines := strings.Fields(out.String()); len(lines) == 0 || lines[len(lines)-1] != "ok" {
				t.Errorf("%v did not get to its end:\n%s", client.command, &out)
			}
			checkWhatClientsWrote(t, s)
		})
	}
}

// clientPayload is what the scripts write: bytes that are no text and look like
// the protocol.
const clientPayload = "{\"name\":\"Zoë\"}\r\n$-1\r\n\x00\x01"

// checkWhatClientsWrote reads with other eyes what a script wrote.
func checkWhatClientsWrote(t *testing.T, s *e2e.Server) {
	t.Helper()
	events, err := e2e.Dial(t, s.Addr).ScanStream("user-123", "")
	if err != nil {
		t.Fatal(err)
	}
	if len(events) == 0 {
		t.Fatal("the script wrote nothing")
	}
	if e := events[0]; e.Name != "UserCreated" || e.Version != 0 || e.Payload != clientPayload &&
		e.Payload != `{"name":"John","email":"john@example.com"}` {
		t.Errorf("the script's first event is %v", e)
	}
}
