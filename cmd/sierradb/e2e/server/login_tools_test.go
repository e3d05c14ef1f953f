package server

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/core/access"
	"sierradb/internal/testkit/servertest"
	"sierradb/internal/testkit/slowtest"
)

// TestLogin_SecurityManual starts a server with the users of docs/operating/security.md.
func TestLogin_SecurityManual(t *testing.T) {
	e2e.NeedPrograms(t, "bash")
	addr, sh := e2e.FreeAddr(t), e2e.StartShell(t)
	steps := e2e.ReadSteps(t, e2e.ReadPage(t, e2e.OperatingFolder+"security.md"))
	script := e2e.StepWith(t, steps, "cat > users").Script
	sh.Run(t, "export SIERRADB_NETWORK_CLIENT_ADDRESS="+addr+"\n"+strings.TrimSpace(script)+" 2> server.log &\n")
	sh.Run(t, "export SIERRA_USER=admin SIERRA_PASSWORD_FILE=admin.password\n"+
		strings.Replace(e2e.StepWith(t, steps, "status db1").Script, "db1", addr, 1))
	audit := "REDISCLI_AUTH=$(cat audit.password) redis-cli --user audit -p ${SIERRADB_NETWORK_CLIENT_ADDRESS#*:} "
	if got := sh.Run(t, audit+"EGROUP CREATE mail PREFIX order-\n"); !strings.HasPrefix(got, "NOPERM") {
		t.Errorf("the read-only user creates a group, and gets %q", got)
	}
}

func TestLogin_Variables(t *testing.T) {
	slowtest.Skip(t)
	s := e2e.StartGuarded(t, "app # read=* write=*")
	e2e.AppendTo(t, s.Admin, "order-1", "tea")
	file := e2e.PutText(t, filepath.Join(t.TempDir(), "password"), e2e.Password)
	empty := e2e.PutText(t, filepath.Join(t.TempDir(), "empty.jsonl"), `{"export":{"version":1}}`+"\n"+`{"end":{}}`)
	f := func(want int, text, variable string, args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), e2e.Binary(t), append(args, "--address", s.Host)...)
		cmd.Env = append(servertest.Environ(),
			"SIERRA_USER=app", "SIERRA_PASSWORD_FILE="+file, "SIERRA_TLS_CA="+s.CA, variable)
		out, _ := cmd.CombinedOutput()
		if code := cmd.ProcessState.ExitCode(); code != want || !strings.Contains(string(out), text) {
			t.Errorf("%s %v: exit code %d, want %d and %q\n%s", variable, args, code, want, text, out)
		}
	}
	f(0, "verdict: healthy", "SIERRA_TLS=", "status")
	f(0, "tea", "SIERRA_TLS=", "tail", "--until-end", "order-1")
	f(0, "order-1", "SIERRA_TLS=", "export")
	f(0, "", "SIERRA_TLS=", "import", empty)
	f(0, "healthy", "SIERRA_USER=\"app\"\r", "status")
	f(0, "healthy", "SIERRA_TLS= 'true'\r", "status")
	f(1, "SIERRA_USER", "SIERRA_USER=nobody", "status")
	f(0, "healthy", "SIERRA_USER=nobody", "status", "--user", "app")
	f(1, "SIERRA_PASSWORD_FILE: open", "SIERRA_PASSWORD_FILE=missing", "status")
	f(0, "healthy", "SIERRA_PASSWORD_FILE=missing", "status", "--password-file", file)
	f(2, "SIERRA_USER needs --password-file", "SIERRA_PASSWORD_FILE=", "tail", "order-1")
	f(1, "SIERRA_TLS_CA: expected a certificate", "SIERRA_TLS_CA="+file, "status")
	f(0, "healthy", "SIERRA_TLS_CA="+file, "status", "--tls=false")
	f(1, "with --tls-ca", "SIERRA_TLS=", "status", "--tls")
	f(2, "SIERRA_TLS: expected true or false", "SIERRA_TLS=ca.crt", "status")
	f(0, "alive", "SIERRA_TLS=ca.crt", "status", "--alive")
	f(0, "alive", "SIERRA_PASSWORD_FILE=", "status", "--alive")
}

func TestLogin_Password(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	code, hash, stderr := e2e.RunTool(t, "password", file)
	made, err := os.ReadFile(file)
	if code != 0 || stderr != "" || hash != access.HashOf(string(made)).String()+"\n" {
		t.Fatalf("exit code %d, printed %q and %q, wrote %q (%v)", code, hash, stderr, made, err)
	}
	if st, err := os.Stat(file); err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("the file is %v (%v)", st, err)
	}
	if _, other, _ := e2e.RunTool(t, "password", file+"2"); other == hash ||
		url.QueryEscape(string(made)) != string(made) {
		t.Errorf("the password %q comes twice, or does not fit into a URL", made)
	}
	f := func(text string, code int, says string) {
		t.Helper()
		e2e.WantTool(t, code, says, "password", e2e.PutText(t, file, text))
		if kept, err := os.ReadFile(file); string(kept) != text {
			t.Errorf("%q became %q (%v)", text, kept, err)
		}
	}
	f("\ufeff"+string(made)+" \r\n\r\n", 0, hash)
	f("\xff\xfe"+strings.Join(strings.Split(string(made), ""), "\x00")+"\x00", 0, hash)
	f("short\n", 1, "too short")
	f("", 1, "is empty")
	f("app\n"+string(made), 1, "several lines")
}

func TestLogin_Tools(t *testing.T) {
	slowtest.Skip(t)
	s, dir := e2e.StartGuarded(t, "app # read=order-*"), t.TempDir()
	e2e.AppendTo(t, s.Admin, "order-1", "tea")
	file := e2e.PutText(t, filepath.Join(dir, "password"), e2e.Password+"\r\n")
	app := []string{"--user", "app", "--password-file", file}
	for success, tool := range map[string][]string{
		"nodes up": {"status"}, "tea": {"tail", "--from", "start", "--count", "1", "order-1", "order-2"},
	} {
		f := func(want int, text, address string, flags ...string) {
			t.Helper()
			code, stdout, stderr := e2e.RunTool(t, slices.Concat(tool, []string{"--address", address}, flags)...)
			if out := stdout + stderr; code != want || !strings.Contains(out, text) || strings.Contains(out, "sesame") {
				t.Errorf("%v %v: exit code %d, want %d and %q\n%s", tool, flags, code, want, text, out)
			}
		}
		f(0, success, s.Addr, app...)
		f(0, success, s.Host, append(app, "--tls-ca", s.CA)...)
		f(1, "log in with --user and --password-file", s.Addr)
		f(1, "Check --user and --password-file", s.Addr, "--password-file", file)
		f(1, "--password-file: open", s.Addr, "--password-file", file+"2")
		f(1, "with --tls-ca", s.Host, "--tls")
		f(1, "--address that the certificate names", s.Addr, "--tls-ca", s.CA)
		f(1, "--tls-ca: expected a certificate", s.Host, "--tls-ca", file)
		f(2, "--password-file", "redis://app:"+e2e.Password+"@"+s.Addr)
		f(2, "--password-file", s.Addr, "--user", "app")
		f(2, "--password-file", s.Addr, "--user", "app:sesame")
		f(2, "--password-file", s.Addr, "--password=sesame")
	}
	e2e.WantTool(t, 0, "tea", append([]string{"tail", "-a", s.Addr, "--until-end", "order-1", "order-2"}, app...)...)
	e2e.WantTool(t, 0, "tea",
		append([]string{"tail", "-a", s.Addr, "--until-end", "--last", "1", "order-1"}, app...)...)
	e2e.WantTool(t, 1, "may not read prices", append([]string{"tail", "-a", s.Addr, "prices"}, app...)...)
	e2e.WantTool(t, 0, "alive", "status", s.Addr, "--alive")
	s.Stop(t)
	e2e.WantTool(t, 1, "refused", "status", s.Addr, "--alive")
}

// TestLogin_StatusComparesUsers revokes a user on one node after the other.
func TestLogin_StatusComparesUsers(t *testing.T) {
	slowtest.Skip(t)
	c, dir := e2e.NewCluster(t), t.TempDir()
	secret := e2e.PutText(t, filepath.Join(dir, "secret"), "what all the nodes share")
	file := e2e.PutText(t, filepath.Join(dir, "password"), e2e.Password)
	var users [3]string
	for i := range users {
		users[i] = e2e.PutUsers(t, filepath.Join(dir, fmt.Sprint("users", i)), "app # read=*")
		c.Launch(t, i, filepath.Join(dir, fmt.Sprint(i)), "--secret-file", secret, "--users", users[i])
	}
	status := func(flags ...string) []string {
		return append([]string{"status", c.Nodes[0].Addr, "--user", "admin", "--password-file", file}, flags...)
	}
	e2e.WantTool(t, 0, "3 of 3", status("--wait", "60s")...)
	revoked := e2e.PutUsers(t, filepath.Join(dir, "revoked"))
	e2e.WantTool(t, 3, "the users of node 0 differ from those of the file", status("--users", revoked)...)
	e2e.PutUsers(t, users[0])
	e2e.PutUsers(t, users[1])
	e2e.Eventually(t, "status names node 2 alone", func() bool {
		code, _, stderr := e2e.RunTool(t, status("--wait", "1ms")...)
		return code == 3 && stderr == "sierradb status: the users of node 2 differ from those of node 0\n"
	})
	e2e.PutUsers(t, users[2])
	e2e.WantTool(t, 0, "3 of 3", status("--wait", "60s", "--users", revoked)...)
}
