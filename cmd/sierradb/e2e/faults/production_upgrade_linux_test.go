package faults

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

// followRelease makes a cluster as the page of an earlier release says, with its program. The shell then has today's
// program, and both as $old and $new. It returns nil after it has run the test in namespaces of its own.
func followRelease(t *testing.T) *operator {
	release := os.Getenv(releaseVariable)
	if release == "" {
		t.Skip(".ci/systemd runs this test")
	}
	o := becomeOperator(t, 4)
	if o == nil {
		return nil
	}
	o.do(fmt.Sprintf("new=$(type -P sierradb) old=%q/sierradb path=$PATH; cd %[1]q; PATH=$PWD:$PATH", release))
	o.do(editor + "\n" + interrupt + "mkdir ~/release")
	for _, step := range e2e.ReadSteps(t, e2e.ReadPage(t, filepath.Join(release, "docs/operating/production.md"))) {
		if step.Script == "sierradb status db1\n" {
			break
		}
		o.do(step.Script)
	}
	o.wantEvents(3)
	o.do("sha256sum ca.* cluster.secret users *.password */node.* > ../sums")
	return o
}

// useToday lets the shell work as today's page says, as root like the earlier pages.
func (o *operator) useToday() { o.do(answers + "PATH=$path; export SIERRA_SSH='ssh -l root'") }

// rollTo upgrades or rolls back with the line of today's page.
func (o *operator) rollTo(program, unitType string) {
	o.do("cp " + program + " ~/release/sierradb")
	o.do(e2e.StepWith(o.t, section(o.t, "production.md", "Upgrade, roll back, or change settings"), "roll").Script)
	o.want("push", "db1: unchanged\ndb2: unchanged\ndb3: unchanged\n")
	o.do(`each sh -c 'cmp /proc/$(systemctl show -P MainPID sierradb)/exe /usr/local/bin/sierradb'`)
	o.do("on db3 cmp - /usr/local/bin/sierradb < " + program)
	o.want("each systemctl show -P Type sierradb", strings.Repeat(unitType+"\n", 3))
	o.wantEvents(3)
}

// TestProductionUpgrade takes over a cluster that the page of 0.9.0 has made, in the middle of a restore by its script.
// It upgrades that cluster, rolls it back, and restores it with both today's command and an edited script of 0.9.0.
func TestProductionUpgrade(t *testing.T) {
	o := followRelease(t)
	if o == nil {
		return
	}
	o.do(`cp -a . ../outdated && echo "audit $(sierradb password audit.password) read=*" >> users && push`)
	o.do(`sed -i /users/d ../sums; (eval "real_$(declare -f on)"; on() { [ "$3" != create-cluster ] || exit; real_on "$@"; }
restore /var/lib/sierradb/2) || true`)

	o.useToday()
	o.wantFailure("sierradb cluster cancel", "load ssh-0.9.0.sh")
	o.do("(. ./ssh-0.9.0.sh && cancel_restore) && . ./ssh.sh")
	o.wantEvents(3)
	o.wantFailure("sierradb cluster -C ../outdated push", "These differ: users.")
	o.wantFailure("(cd ../outdated && echo '# mine' >> ssh.sh && . ./ssh.sh && push)", "These differ: users.")

	o.rollTo("$new", "notify")
	o.rollTo("$old", "notify")
	o.do("sha256sum --check --quiet ../sums")
	o.do(section(t, "production.md", "Split")[0].Script)
	o.wantEvents(3)

	o.rollTo("$new", "notify")
	o.do("(. ./ssh-0.9.0.sh && restore /var/lib/sierradb/4)")
	o.do("sierradb cluster clean /var/lib/sierradb/1 && sierradb cluster clean /var/lib/sierradb/3")
	o.want("on db2 ls /var/lib/sierradb", "4\nlost+found\n")
	o.wantEvents(3)
}

// TestProductionAdoption takes over a cluster whose directory the operator has made by hand, as the page of 0.8.0 says.
func TestProductionAdoption(t *testing.T) {
	o := followRelease(t)
	if o == nil {
		return
	}
	o.do(`ssh root@db2 'echo "node.zone = \"eu-1b\"" >> /etc/sierradb/sierradb.toml'`)
	o.useToday()
	o.twice(e2e.PageStep{Script: "sierradb setup ~/production && . ./ssh.sh"})
	o.rollTo("$new", "notify")
	o.rollTo("$old", "exec")
	o.wantFailure("restore /var/lib/sierradb/2", "needs 0.9.0 or later")
	o.rollTo("$new", "notify")
	o.want("on db2 sierradb-run config | grep ^node.zone", `"eu-1b"`)
	o.do("sha256sum --check --quiet ../sums")
	o.do("sierradb setup . db1=eu-1a db3=eu-1c && push && roll")
	o.replaceDisk(section(t, "production.md", "Replace a dead disk")[0])
	o.twice(section(t, "production.md", "Split")[0])
	o.wantEvents(3)
}
