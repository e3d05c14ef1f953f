package faults

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

// TestProductionUpgrade makes a cluster as the page of the last release says, with its program. Today's commands then
// take over its directory, upgrade the cluster, roll it back, and restore it.
func TestProductionUpgrade(t *testing.T) {
	release := os.Getenv(releaseVariable)
	if release == "" {
		t.Skip(".ci/systemd runs this test")
	}
	o := becomeOperator(t, 4)
	if o == nil {
		return
	}
	o.do(fmt.Sprintf("new=$(type -P sierradb) old=%q/sierradb path=$PATH; PATH=%[1]q:$PATH", release))
	o.do(answers + shorthands + editor + "\nmkdir ~/release")
	o.do(e2e.ReadSteps(t, e2e.ReadPage(t, filepath.Join(release, "docs/operating/production.md")))[0].Script)
	o.wantEvents(3)
	o.do("sha256sum ca.* cluster.secret users *.password */node.* ssh.sh > ../sums")
	o.do(`cp -a . ../outdated && echo "audit $(sierradb password audit.password) read=* inspect=*" >> users && push`)
	o.do("sed -i /users/d ../sums; PATH=$path")

	o.wantFailure("sierradb cluster -C ../outdated push", "These differ: users.")
	for _, program := range []string{"$new", "$old", "$new"} {
		o.wantPushed()
		o.rollTo(program)
	}
	o.want("(. ./ssh.sh && push)", "db3: unchanged\n") // setup no longer writes this script, but operators have it
	o.do("sha256sum --check --quiet ../sums")
	o.do(section(t, "more-buckets.md", "Split a cluster")[0].Script)
	o.wantEvents(3)
}

// wantPushed wants that the status finds the cluster healthy, and the files of the directory on all nodes.
func (o *operator) wantPushed() {
	o.t.Helper()
	awaitOutput(o.t, o.Shell, "sierradb cluster status", func(report string) bool {
		return strings.Contains(report, "verdict: healthy") && !strings.Contains(report, "files")
	})
}

// rollTo upgrades or rolls back with the line of today's page.
func (o *operator) rollTo(program string) {
	o.t.Helper()
	o.do("cp " + program + " ~/release/sierradb")
	o.do(e2e.StepWith(o.t, section(o.t, "cluster.md", "Rolling restart"), "roll").Script)
	o.want("push", "db1: unchanged\ndb2: unchanged\ndb3: unchanged\n")
	o.do("on db3 cmp - /usr/local/bin/sierradb < " + program)
	if hasSystemd() {
		o.do(`each sh -c 'cmp /proc/$(systemctl show -P MainPID sierradb)/exe /usr/local/bin/sierradb'`)
	}
	o.wantEvents(3)
}
