package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"sierradb/internal/testkit/slowtest"
)

const operatingFolder = "../../../docs/operating/"

// TestFailuresPage starts the cluster with fixed indexes, replaces one of its nodes, and restores their backups. Only
// the addresses and paths differ from the pages, and the nodes get a secret and fixed ports for each other.
func TestFailuresPage(t *testing.T) {
	slowtest.Skip(t)
	needPrograms(t, "bash")
	t.Parallel()
	sh, ports := startShell(t), make(pagePorts)
	const join = "127.0.0.1:7100,127.0.0.1:7101,127.0.0.1:7102"
	sh.run(t, ports.replace(t, `sierradb password cluster.secret > /dev/null
clients=(9090 9091 9092) peers=(7100 7101 7102)
export SIERRADB_CLUSTER_SECRET_FILE=cluster.secret SIERRADB_CLUSTER_JOIN=`+join+"\n"))
	start := stepWith(t, readSteps(t, readPage(t, operatingFolder+"cluster.md")), "--node-index").script
	sh.run(t, strings.Replace(start, ":909$i", ":${clients[i]} --cluster-address 127.0.0.1:${peers[i]}", 1))
	sh.run(t, ports.replace(t, "sierradb status 127.0.0.1:9090 --wait 1m && redis-cli -p 9090 EAPPEND order-1 Placed\n"))
	sh.run(t, "kill -9 $! && wait $!; rm -r node2\n")

	replace := stepWith(t, readSteps(t, readPage(t, operatingFolder+"failures.md")), "replace-node").script
	replace = strings.NewReplacer("0.0.0.0:7100", "127.0.0.1:7102", "db1:7100,db2:7100,db3:7100", join).Replace(replace)
	sh.run(t, ports.replace(t, strings.TrimSpace(replace)+" --client-address 127.0.0.1:9092 2> new.log &\n"))
	got := sh.run(t, ports.replace(t, "sierradb status 127.0.0.1:9092 --wait 1m && redis-cli -p 9092 ESVER order-1\n"))
	if !strings.Contains(got, "nodes up: 3 of 3") || !strings.HasSuffix(got, "\n0\n") {
		t.Errorf("the new node says\n%s", got)
	}

	restore := stepWith(t, readSteps(t, readPage(t, operatingFolder+"backup-and-restore.md")), "/backup/db1").script
	sh.run(t, "n=0; for dir in node0 node1 new; do sierradb backup --dir $dir db$((++n)); done\n")
	sh.run(t, "NEW=restored; "+strings.ReplaceAll(restore, "/backup/", ""))
}

// TestTroubleshootingPage records the page's profile, but for one second, and without the prompt for the password.
func TestTroubleshootingPage(t *testing.T) {
	slowtest.Skip(t)
	needPrograms(t, "bash", "curl")
	t.Parallel()
	s, sh := startGuarded(t), startShell(t)
	script := stepWith(t, readSteps(t, readPage(t, operatingFolder+"troubleshooting.md")), "pprof").script
	script = strings.NewReplacer("db1:9090", s.host, "-u admin", "-u 'admin:"+password+"'", "=10", "=1").Replace(script)
	sh.run(t, "cd '"+filepath.Dir(s.ca)+"' && export no_proxy=localhost\n"+script+"gzip --test < cpu.pprof\n")
}

// TestArchive_LifecycleRule sets the lifecycle rule of archive.md with Amazon's client, on a local S3 server.
func TestArchive_LifecycleRule(t *testing.T) {
	slowtest.Skip(t)
	needPrograms(t, "bash", "aws")
	t.Parallel()
	weed, sh := startSeaweed(t), startShell(t)
	sh.run(t, `unset "${!AWS_@}"
export AWS_ACCESS_KEY_ID=writer AWS_SECRET_ACCESS_KEY=`+s3Secret+` AWS_DEFAULT_REGION=here no_proxy=127.0.0.1
export AWS_EC2_METADATA_DISABLED=true AWS_CONFIG_FILE=/dev/null AWS_SHARED_CREDENTIALS_FILE=/dev/null
aws() { command aws --endpoint-url http://`+weed.addr+` "$@"; }
`)
	script := stepWith(t, readSteps(t, readPage(t, operatingFolder+"archive.md")), "aws s3api").script
	sh.run(t, strings.NewReplacer("BUCKET", "events", "PREFIX", "production").Replace(script))
	const query = "'Rules[].[Filter.Prefix, NoncurrentVersionExpiration.NoncurrentDays, Expiration.Days]'"
	got := sh.run(t, "aws s3api get-bucket-lifecycle-configuration --bucket events --output text --query "+query+"\n")
	if want := "production/\t7\tNone\n"; got != want {
		t.Errorf("the prefix and the days of old versions and of current objects are %q, want %q", got, want)
	}
}
