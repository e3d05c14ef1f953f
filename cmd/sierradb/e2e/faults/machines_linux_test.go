package faults

import (
	"encoding/pem"
	"fmt"
	"net"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/servertest"
)

// The operator and each machine have a network namespace, because a client on loopback is exempt from TLS. Scripts
// stand in for ssh and systemd, unless .ci/systemd sets its variables.
const (
	imageVariable   = "SIERRA_MACHINES_IMAGE"   // the root of a system with systemd and sshd
	groupsVariable  = "SIERRA_MACHINES_CGROUPS" // the control groups below which it boots
	releaseVariable = "SIERRA_MACHINES_RELEASE" // the program and production.md of the last release
)

func hasSystemd() bool { return os.Getenv(imageVariable) != "" }

// awaitOutput repeats a command until its output is as wanted.
func awaitOutput(t *testing.T, sh *e2e.Shell, command string, isWanted func(output string) bool) {
	t.Helper()
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(6 * e2e.Patience); ; <-tick.C {
		output := sh.Run(t, command+" || true\n")
		if isWanted(output) {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%s\nstill prints\n%s", command, output)
		}
	}
}

// startMachines creates db1 to db4, each with a disk, and the S3 server of the page. It returns the operator's shell.
func startMachines(t *testing.T, ipVersion int) *e2e.Shell {
	scripts, err := filepath.Abs("../testdata/machines")
	if err != nil {
		t.Fatal(err)
	}
	kind := "simulated"
	if hasSystemd() {
		kind = "booted"
	}
	t.Setenv("PATH", filepath.Join(scripts, kind)+":"+os.Getenv("PATH"))
	if out, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	dir := os.Getenv(e2e.NamespacesVariable)
	t.Setenv("SSL_CERT_FILE", e2e.PutText(t, filepath.Join(dir, "s3.crt"), startPublicS3(t, scripts)))
	t.Cleanup(func() {
		for n := 1; n <= 4 && t.Failed(); n++ {
			log, _ := os.ReadFile(fmt.Sprintf("%s/db%d.log", dir, n))
			if hasSystemd() {
				journal, _ := exec.Command("ssh", fmt.Sprint("root@db", n), "journalctl -u sierradb").CombinedOutput()
				log = append(log, journal...)
			}
			t.Logf("the end of the log of db%d:\n%s", n, log[max(0, len(log)-4000):])
		}
	})
	sh := e2e.StartShell(t)
	sh.Run(t, fmt.Sprintf("%q/create %d %s\n", scripts, ipVersion, kind))
	for n := 1; n <= 4; n++ {
		mountDisk(t, sh, fmt.Sprint("db", n))
	}
	sh.Run(t, "curl -s https://s3.example.com\n") // it waits for SeaweedFS, which create-cluster would not
	return sh
}

func mountDisk(t *testing.T, sh *e2e.Shell, machine string) {
	t.Helper()
	sh.Run(t,
		"ssh root@"+machine+" 'mkdir -p /var/lib/sierradb && mount -t tmpfs -o mode=755 disk /var/lib/sierradb && "+
			"mkdir -m 700 /var/lib/sierradb/lost+found'\n")
}

// startPublicS3 serves the bucket of the page as https://s3.example.com, and returns that server's certificate.
func startPublicS3(t *testing.T, scripts string) string {
	const users = `{"identities": [{"name": "nodes", "actions": ["Read", "List", "Write"],
		"credentials": [{"accessKey": "YOUR_KEY", "secretKey": "YOUR_SECRET"}]}]}`
	dir := t.TempDir()
	program, err := exec.LookPath("weed")
	if err == nil {
		err = os.Symlink(program, filepath.Join(dir, "weed"))
	}
	if err != nil {
		t.Fatal(err)
	}
	// SeaweedFS needs many seconds to start, in which the machines can boot. Its first requests wait.
	start := sync.OnceValues(func() (*servertest.Seaweed, error) {
		return servertest.StartSeaweed(t.Context(), filepath.Join(scripts, "weed"), dir, "events", users)
	})
	go start()
	t.Cleanup(func() {
		if weed, err := start(); err != nil {
			t.Errorf("SeaweedFS has not started: %v", err)
		} else {
			weed.Kill()
		}
		if output, _ := os.ReadFile(filepath.Join(dir, "output")); t.Failed() {
			t.Logf("the end of the output of SeaweedFS:\n%s", output[max(0, len(output)-4000):])
		}
	})
	front := httptest.NewUnstartedServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		if weed, err := start(); err == nil {
			r.Out.URL.Scheme = "http"
			r.Out.URL.Host = weed.Address
		}
	}})
	front.Listener.Close()
	if front.Listener, err = net.Listen("tcp", ":443"); err != nil { // the namespace has only the machines
		t.Fatal(err)
	}
	front.StartTLS()
	t.Cleanup(front.Close)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw}))
}
