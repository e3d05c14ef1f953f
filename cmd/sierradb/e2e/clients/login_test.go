package clients

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

// loginURLs are those of the users in loginUsers, without and with TLS.
func loginURLs(t *testing.T) (*e2e.GuardedServer, []string) {
	s := e2e.StartGuarded(t, "default # write=logins admin=yes")
	rest := ":" + e2e.PasswordInURL + "@" + s.Host
	return s, []string{"redis://admin" + rest, "redis://" + rest, "rediss://admin" + rest, "rediss://" + rest}
}

var loginUsers = []string{"admin", "default", "admin", "default"}

// outputOf runs a program in testdata/clients, which has to succeed.
func outputOf(t *testing.T, s *e2e.GuardedServer, command ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 4*e2e.Patience)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir, cmd.Env, cmd.Stderr = filepath.Join("../testdata", "clients"), append(os.Environ(), "CA="+s.CA), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s%s", command, err, out, &stderr)
	}
	return string(out)
}

// TestLogin_Libraries runs scripts that log in by each URL, and print the user that CLIENT LIST shows.
func TestLogin_Libraries(t *testing.T) {
	e2e.NeedClients(t)
	for name, command := range map[string][]string{
		"redis-py":   {os.Getenv("SIERRADB_E2E_PYTHON"), "redis_py_login.py"},
		"node-redis": {"node", "node_redis_login.cjs"},
		"jedis":      {"java", "JedisLogin.java"},
	} {
		t.Run(name, func(t *testing.T) {
			s, urls := loginURLs(t)
			if got := strings.Fields(outputOf(t, s, append(command, urls...)...)); !slices.Equal(got, loginUsers) {
				t.Errorf("logged in as %q, want %q", got, loginUsers)
			}
		})
	}
}

func TestLogin_RedisCLI(t *testing.T) {
	cli := e2e.RedisCLI(t)
	s, urls := loginURLs(t)
	for i, url := range urls {
		want := func(text string, words ...string) {
			t.Helper()
			got := outputOf(t, s, append([]string{cli, "--no-raw", "--cacert", s.CA, "-u", url}, words...)...)
			if !strings.Contains(got, text) {
				t.Errorf("%s %v: got %s, want %q", url, words, got, text)
			}
		}
		other := e2e.Dial(t, s.Addr)
		other.Must(t, "AUTH", e2e.Password)
		id := fmt.Sprint(other.Must(t, "CLIENT", "ID").Int)
		want("stream_version", "EAPPEND", "logins", "Made")
		want("user="+loginUsers[i], "CLIENT", "INFO")
		want("id="+id+" ", "CLIENT", "LIST")
		want("(integer) 1", "CLIENT", "KILL", "ID", id)
	}
}
