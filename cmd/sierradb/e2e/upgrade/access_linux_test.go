package upgrade

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// These tests run on the machine of the applications, and the servers on a second machine. The two share the network
// of the applications, and that of an office.
const (
	serverHost, applicationHost = "10.0.0.1", "10.0.0.100"
	serverInOffice, officeHost  = "192.168.7.1", "192.168.7.100"

	lastProgramVariable = "SIERRA_LAST_PROGRAM"
)

// onServers runs a program on the machine of the servers, with some variables.
func onServers(p program, variables ...string) program {
	return slices.Concat(program{"ip", "netns", "exec", "servers", "env"}, variables, p)
}

// startTwoMachines returns the last release. It returns nil after it has run the test in namespaces of its own.
func startTwoMachines(t *testing.T) (last program) {
	if os.Getenv(e2e.NamespacesVariable) == "" {
		slowtest.Long(t)
		last = buildLastRelease(t)
		e2e.NeedPrograms(t, "bash", "ip", "unshare")
		e2e.RerunInNamespaces(t, lastProgramVariable+"="+last[len(last)-1])
		return nil
	}
	script := fmt.Sprintf(`mount -t tmpfs tmpfs /run
		ip netns add servers
		ip link add eth0 up type veth peer name eth0 netns servers
		ip link set lo up
		ip -n servers link set lo up
		ip -n servers link set eth0 up
		for address in %s %s; do ip address add $address/24 dev eth0; done
		for address in %s %s; do ip -n servers address add $address/24 dev eth0; done
		ip -n servers route add default via %[1]s`, applicationHost, officeHost, serverHost, serverInOffice)
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return programAt(os.Getenv(lastProgramVariable))
}

// wantOfficeDenied wants that a node answers only the probes of the office.
func wantOfficeDenied(t *testing.T, s *e2e.Server, remedy string) {
	t.Helper()
	address := strings.Replace(s.Addr, serverHost, serverInOffice, 1)
	for _, tool := range [][]string{{"status", "--wait", "1h"}, {"export"}, {"tail", "--all"}} {
		e2e.WantTool(t, 1, remedy, append(tool, "--address", address)...)
	}
	for path, want := range map[string]string{
		"/": remedy, "/metrics": remedy, "/debug/pprof/heap": remedy, "/healthz": "ok\n",
	} {
		reply, err := http.Get("http://" + address + path)
		if err != nil {
			t.Fatal(err)
		}
		page, err := io.ReadAll(reply.Body)
		reply.Body.Close()
		if err != nil || !strings.Contains(strings.ReplaceAll(string(page), "&#34;", `"`), want) {
			t.Errorf("%s answers the office with %s, %v: %.300s", path, reply.Status, err, page)
		}
	}
	http.DefaultClient.CloseIdleConnections()
}

// TestUpgrade_WithoutTLS takes the steps of the manual for clients of other machines, and then upgrades a cluster
// without users and TLS under appends, and takes it back.
func TestUpgrade_WithoutTLS(t *testing.T) {
	last := startTwoMachines(t)
	if last == nil {
		return
	}
	trust := regexp.MustCompile("`(SIERRA_NETWORK_TRUSTED=.*?)`").
		FindStringSubmatch(e2e.ReadPage(t, e2e.OperatingFolder+"upgrading.md"))[1]
	var c rollingCluster
	for i := range 3 {
		c.nodes = append(c.nodes, e2e.LaunchIn(t, onServers(last), fmt.Sprint(serverHost, ":909", i), t.TempDir(),
			"--client-address", fmt.Sprint("0.0.0.0:909", i), "--node-count", "3", "--node-index", fmt.Sprint(i)))
	}
	c.awaitWell(t)
	contacted := &e2e.Cluster{Nodes: [3]*e2e.Server(c.nodes)}
	l, f := e2e.StartAppends(t, contacted), startFollower(t, contacted)
	f.await(t, 100)

	for _, n := range c.nodes {
		e2e.Dial(t, n.Addr).Must(t, "PING") // the appends may all go to one node
		check := append([]string{"config", "--check", "--dir", n.Dir}, n.Args...)
		e2e.WantToolIn(t, onServers(thisRelease), 1, "connected from "+applicationHost+":", check...)
		e2e.WantToolIn(t, onServers(thisRelease, trust), 0, "are valid", check...)
	}
	replaceAll := func(p program, stage string) {
		for node, n := range c.nodes {
			l.Longest()
			n.Stop(t)
			c.launch(t, node, onServers(p, trust))
			c.awaitWell(t)
			f.await(t, l.Total()+100)
			t.Logf("node %d is %s: the longest request took %v", node, stage, l.Longest())
		}
	}
	replaceAll(thisRelease, "upgraded")
	wantOfficeDenied(t, c.nodes[0], "SIERRA_NETWORK_TRUSTED="+officeHost) // the setting would stop the downgrade
	replaceAll(last, "downgraded")
	l.Stop()
	wantEachOnce(t, l, "the follower", f.await(t, l.Total()))
	for _, n := range c.nodes {
		l.Check(t, n)
	}
	t.Logf("%d events were acknowledged", l.Total())

	// An operator who has skipped the steps learns of them from the log.
	c.nodes[0].Stop(t)
	c.launch(t, 0, onServers(thisRelease))
	c.nodes[0].AwaitLog(t, "list those of your clients in SIERRA_NETWORK_TRUSTED")
}

// TestUpgrade_FromSetup wants that a node with the files of the last release's setup needs no step for its clients.
func TestUpgrade_FromSetup(t *testing.T) {
	last := startTwoMachines(t)
	if last == nil {
		return
	}
	files, dir := filepath.Join(t.TempDir(), "production"), t.TempDir()
	e2e.WantToolIn(t, last, 0, "written", "setup", files, serverHost)
	settings := []string{ // the script install would copy these files to /etc/sierradb
		"--config", files + "/node.toml", "--users", files + "/users", "--secret-file", files + "/cluster.secret",
		"--tls-cert", files + "/" + serverHost + "/node.crt", "--tls-key", files + "/" + serverHost + "/node.key",
	}
	e2e.WantToolIn(t, onServers(last), 0, "", append([]string{"create-cluster", "--dir", dir}, settings...)...)
	login := []string{
		"--address", serverHost, "--tls-ca", files + "/ca.crt", "--user", "app", "--password-file", files + "/app.password",
	}
	for _, p := range []program{last, thisRelease, last} {
		s := e2e.LaunchIn(t, onServers(p), ":9090", dir, settings...)
		e2e.WantToolIn(t, last, 0, "nodes up: 1 of 1", append([]string{"status", "--wait", "30s"}, login...)...)
		reader := e2e.Run(t, last[len(last)-1], append([]string{"tail", "--all", "--from", "start"}, login...)...)
		event := fmt.Sprintf(`{"stream":"order-1","name":"Placed","id":%q}`, e2e.EventID(s.Cmd.Process.Pid))
		e2e.WantToolIn(t, last, 0, "", slices.Concat([]string{"import"}, login,
			[]string{e2e.PutText(t, filepath.Join(t.TempDir(), "event.jsonl"), event+"\n")})...)
		e2e.Eventually(t, "the reader gets an event", func() bool { return reader.Stdout.String() != "" })
		code, _, warnings := e2e.RunToolIn(t, onServers(thisRelease),
			append([]string{"config", "--check", "--dir", dir}, settings...)...)
		if code != 0 || warnings != "" {
			t.Errorf("beside a connected client, the check exits with %d: %s", code, warnings)
		}
		reader.End(os.Interrupt)
		s.Stop(t)
	}
}

// TestImage_ServesItsHost gives a server the variable of the image. The machine of the applications is its gateway, as
// the host of a container is.
func TestImage_ServesItsHost(t *testing.T) {
	if startTwoMachines(t) == nil {
		return
	}
	variable := regexp.MustCompile(`SIERRA_CONTAINER_TRUSTED=\S+`).Find(readFile(t, "../../../../Dockerfile"))
	s := e2e.LaunchIn(t, onServers(thisRelease, string(variable)), serverHost+":9090", t.TempDir(),
		"--client-address", "0.0.0.0:9090")
	s.AwaitPing(t)
	e2e.Dial(t, s.Addr).Must(t, "EAPPEND", "user-123", "UserRegistered")
	wantOfficeDenied(t, s, `network.trusted = "`+officeHost+`"`)
}
