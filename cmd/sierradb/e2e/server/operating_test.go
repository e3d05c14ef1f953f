package server

import (
	"path/filepath"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// TestClusterPage starts the cluster with fixed indexes, replaces one of its nodes, and restores their backups. Only
// the addresses and paths differ from the pages, and the nodes get a secret and fixed ports for each other.
func TestClusterPage(t *testing.T) {
	slowtest.Skip(t)
	e2e.NeedPrograms(t, "bash")
	t.Parallel()
	sh, ports := e2e.StartShell(t), make(e2e.PagePorts)
	const join = "127.0.0.1:7100,127.0.0.1:7101,127.0.0.1:7102"
	sh.Run(t, ports.Replace(t, `sierradb password cluster.secret > /dev/null
clients=(9090 9091 9092) peers=(7100 7101 7102)
export SIERRADB_CLUSTER_SECRET_FILE=cluster.secret SIERRADB_CLUSTER_JOIN=`+join+"\n"))
	steps := e2e.ReadSteps(t, e2e.ReadPage(t, e2e.OperatingFolder+"cluster.md"))
	start := e2e.StepWith(t, steps, "--node-index").Script
	sh.Run(t, strings.Replace(start, ":909$i", ":${clients[i]} --cluster-address 127.0.0.1:${peers[i]}", 1))
	sh.Run(t,
		ports.Replace(t, "sierradb status 127.0.0.1:9090 --wait 1m && redis-cli -p 9090 EAPPEND order-1 Placed\n"))
	sh.Run(t, "kill -9 $! && wait $!; rm -r node2\n")

	replace := e2e.StepWith(t, steps, "replace-node").Script
	replace = strings.NewReplacer("0.0.0.0:7100", "127.0.0.1:7102", "db1:7100,db2:7100,db3:7100", join).Replace(replace)
	sh.Run(t, ports.Replace(t, strings.TrimSpace(replace)+" --client-address 127.0.0.1:9092 2> new.log &\n"))
	got := sh.Run(t, ports.Replace(t, "sierradb status 127.0.0.1:9092 --wait 1m && redis-cli -p 9092 ESVER order-1\n"))
	if !strings.Contains(got, "nodes up: 3 of 3") || !strings.HasSuffix(got, "\n0\n") {
		t.Errorf("the new node says\n%s", got)
	}

	restore := e2e.StepWith(t, e2e.ReadSteps(t, e2e.ReadPage(t, e2e.OperatingFolder+"backup-and-restore.md")),
		"/backup/db1").Script
	sh.Run(t, "n=0; for dir in node0 node1 new; do sierradb backup --dir $dir db$((++n)); done\n")
	sh.Run(t, "NEW=restored; "+strings.ReplaceAll(restore, "/backup/", ""))
}

// TestTroubleshootingPage records the page's profile, but for one second, and without the prompt for the password.
func TestTroubleshootingPage(t *testing.T) {
	slowtest.Skip(t)
	e2e.NeedPrograms(t, "bash", "curl")
	t.Parallel()
	s, sh := e2e.StartGuarded(t), e2e.StartShell(t)
	script := e2e.StepWith(t, e2e.ReadSteps(t, e2e.ReadPage(t, e2e.OperatingFolder+"troubleshooting.md")),
		"pprof").Script
	script = strings.NewReplacer("db1:9090", s.Host, "-u admin", "-u 'admin:"+e2e.Password+"'", "=10",
		"=1").Replace(script)
	sh.Run(t, "cd '"+filepath.Dir(s.CA)+"' && export no_proxy=localhost\n"+script+"gzip --test < cpu.pprof\n")
}
