package e2e

import (
	"encoding/pem"
	"fmt"
	"net"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sierradb/cmd/process"
	"sierradb/internal/heavy"
)

// machinesVariable names the directory with the process ids and logs of the machines. It is set only for the run of
// the test that has namespaces of its own.
const machinesVariable = "SIERRA_MACHINES"

// TestProductionPage follows docs/operating/production.md, and then the commands of other pages for that cluster. The
// operator and each node have a network namespace, because a client on loopback is exempt from TLS. The scripts in
// testdata/machines stand in for ssh, scp and systemctl. Nothing in the pages is replaced.
func TestProductionPage(t *testing.T) {
	heavy.Skip(t)
	needPrograms(t, "bash", "openssl", "curl", "ip", "unshare", "nsenter", "setpriv", "weed", "prometheus")
	if os.Getenv(machinesVariable) == "" {
		t.Parallel()
		rerunInNamespaces(t)
		return
	}
	sh := startMachines(t)
	steps := readSteps(t, readPage(t, "../../../docs/operating/production.md"))
	for _, step := range steps {
		switch {
		case step.script == "sierradb status db1\n": // the page says that this takes some seconds
			sh.await(t, "sierradb status db1", step.shows)
			continue
		case strings.Contains(step.script, "/metrics"):
			sh.run(t, "prometheus --config.file prometheus.yaml --web.listen-address 127.0.0.1:9100 2> /dev/null &\n")
		case strings.Contains(step.script, "sierradb restore"):
			awaitArchivedEvent(t, sh)
		}
		sh.follow(t, step)
	}
	wantRefusals(t, sh)

	sh.run(t, "nodes=db4\n")
	sh.follow(t, stepWith(t, steps, "useradd"))
	sh.follow(t, stepWith(t, steps, "systemctl enable"))
	for _, other := range []struct{ page, command string }{
		{"security.md", "sierradb status"}, {"upgrading.md", "ECLUSTER UPGRADE"}, {"cluster.md", "ECLUSTER DRAIN"},
	} {
		sh.run(t, "(set -e\n"+commandsWith(t, other.page, other.command)+")\n")
	}
	sh.await(t, "curl -s 127.0.0.1:9100/api/v1/query --data-urlencode 'query=sum(max_over_time(up[1h]))'",
		func(answer string) bool { return strings.Contains(answer, `,"3"]`) })
}

// await repeats a command until its output is as wanted.
func (sh *shell) await(t *testing.T, command string, isWanted func(output string) bool) {
	t.Helper()
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(6 * patience); ; <-tick.C {
		output := sh.run(t, command+" || true\n")
		if isWanted(output) {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%s\nstill prints\n%s", command, output)
		}
	}
}

// rerunInNamespaces runs the test again as root, with a network, mounts and process ids of its own. That network
// reaches nothing else, and all processes and files of the run end with it.
func rerunInNamespaces(t *testing.T) {
	isolate := []string{"unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"}
	if os.Geteuid() != 0 && clientsWanted() {
		isolate = append([]string{"sudo", "--non-interactive"}, isolate...)
	}
	if out, err := exec.Command(isolate[0], append(isolate[1:], "true")...).CombinedOutput(); err != nil {
		if clientsWanted() {
			t.Fatalf("this test needs root or sudo, and namespaces: %v: %s", err, out)
		}
		t.Skipf("this test needs root and namespaces: %v: %s", err, out)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	// The shell stays as the first process, which has to collect the servers that have ended.
	args := slices.Concat(isolate[1:], []string{
		"env", "-i", "PATH=" + os.Getenv("PATH"), "HOME=" + dir, "TMPDIR=" + dir, machinesVariable + "=" + dir,
		"SIERRADB_E2E_CLIENTS=1", "SIERRADB_E2E_BINARY=" + binary(t),
		"bash", "-c", `mount -t tmpfs tmpfs "$HOME" && "$@"; exit`, "bash",
		self, "-test.run=^" + t.Name() + "$", "-test.timeout=15m", "-test.v",
	})
	out, err := exec.Command(isolate[0], args...).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Fatalf("the test has not passed in its namespaces (%v):\n%s", err, out)
	}
}

// startMachines creates the machines and the S3 server of the page. It returns the operator's shell, which is in the
// top directory of the repository.
func startMachines(t *testing.T) *shell {
	scripts, err := filepath.Abs("testdata/machines")
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", scripts+":"+os.Getenv("PATH"))
	dir := os.Getenv(machinesVariable)
	t.Cleanup(func() {
		if logs, _ := filepath.Glob(filepath.Join(dir, "*.log")); t.Failed() {
			for _, name := range logs {
				t.Logf("%s:\n%s", filepath.Base(name), readPage(t, name))
			}
		}
	})
	sh := startShell(t)
	sh.run(t, fmt.Sprintf("cd %q && ./create && cd ../../../../..\n", scripts))
	certificate := putText(t, filepath.Join(dir, "s3.crt"), startPublicS3(t))
	sh.run(t, fmt.Sprintf("export SSL_CERT_FILE=%q\n", certificate))
	sh.run(t, `for n in 1 2 3 4; do ssh root@db$n 'cat > /run/s3.crt' < "$SSL_CERT_FILE"; done`+"\n")
	return sh
}

// startPublicS3 serves the bucket of the page as https://s3.example.com, and returns that server's certificate.
func startPublicS3(t *testing.T) string {
	const users = `{"identities": [{"name": "nodes", "actions": ["Read", "List", "Write"],
		"credentials": [{"accessKey": "YOUR_KEY", "secretKey": "YOUR_SECRET"}]}]}`
	dir := t.TempDir()
	// SeaweedFS needs many seconds to start, in which the cluster can form. Its first requests wait.
	start := sync.OnceValues(func() (*process.Seaweed, error) {
		return process.StartSeaweed(t.Context(), "weed", dir, "events", users)
	})
	go start()
	t.Cleanup(func() {
		if weed, err := start(); err != nil {
			t.Errorf("SeaweedFS has not started: %v", err)
		} else {
			weed.Kill()
		}
	})
	front := httptest.NewUnstartedServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		if weed, err := start(); err == nil {
			r.Out.URL.Scheme = "http"
			r.Out.URL.Host = weed.Address
		}
	}})
	front.Listener.Close()
	var err error
	if front.Listener, err = net.Listen("tcp", "10.0.0.100:443"); err != nil {
		t.Fatal(err)
	}
	front.StartTLS()
	t.Cleanup(front.Close)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw}))
}

// awaitArchivedEvent waits for the point that a reader, who is slower than this test, would find.
func awaitArchivedEvent(t *testing.T, sh *shell) {
	const count = `rm -rf trial; (set -a; . ./archive.env; sierradb restore "$archive" trial) && sierradb stats -jd trial`
	sh.await(t, count, func(report string) bool { return strings.Contains(report, `"events":1,`) })
}

// wantRefusals checks that the cluster needs the page's login, and that a refusal shows in the exit code.
func wantRefusals(t *testing.T, sh *shell) {
	f := func(command, says string) {
		t.Helper()
		if got := sh.run(t, "! "+command+"\n"); !strings.Contains(got, says) {
			t.Errorf("%s prints %q, want %s", command, got, says)
		}
	}
	f("db ECLUSTER DRAIN 2", "INVALIDARG")
	f("SIERRA_USER=app db ECLUSTER UPGRADE", "WRONGPASS")
	f("SIERRA_USER=app SIERRA_PASSWORD_FILE=app.password db ECLUSTER UPGRADE", "NOPERM")
	f("SIERRA_USER=app sierradb status db1", "WRONGPASS")
	f("SIERRA_TLS_CA= sierradb status db1", "DENIED")
	f("curl -fsS http://db1:9090/metrics", "403")
	f("curl -fsS --cacert ca.crt https://db1:9090/metrics", "401")
}

// commandsWith returns the first block of a page, fenced or indented, that has a text.
func commandsWith(t *testing.T, page, text string) string {
	t.Helper()
	for paragraph := range strings.SplitSeq(readPage(t, "../../../docs/operating/"+page), "\n\n") {
		if !strings.Contains(paragraph, text) {
			continue
		}
		if fenced := codeBlock.FindStringSubmatch(paragraph); fenced != nil {
			return fenced[2]
		}
		if strings.HasPrefix(paragraph, "    ") {
			return paragraph + "\n"
		}
	}
	t.Fatalf("no commands in %s have %q", page, text)
	return ""
}
