package faults

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// An operator follows the pages about production, and appends an event after each procedure.
type operator struct {
	*e2e.Shell
	t      *testing.T
	events int // of the stream proof
}

// becomeOperator returns nil after it has run the test in namespaces of its own.
func becomeOperator(t *testing.T, ipVersion int) *operator {
	slowtest.Skip(t)
	e2e.NeedPrograms(t, "bash", "openssl", "curl", "ip", "unshare", "nsenter", "setpriv", "/usr/bin/python3", "weed",
		"prometheus")
	if os.Getenv(e2e.NamespacesVariable) == "" {
		t.Parallel()
		var variables []string
		for _, name := range []string{imageVariable, groupsVariable, releaseVariable} {
			variables = append(variables, name+"="+os.Getenv(name))
		}
		e2e.RerunInNamespaces(t, variables...)
		return nil
	}
	return &operator{Shell: startMachines(t, ipVersion), t: t}
}

// section returns the steps below a heading of a page.
func section(t *testing.T, page, heading string) []e2e.PageStep {
	t.Helper()
	_, text, _ := strings.Cut(e2e.ReadPage(t, "../../../../docs/operating/"+page), "\n## "+heading+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	return e2e.ReadSteps(t, text)
}

func (o *operator) do(commands string) string {
	o.t.Helper()
	began := time.Now()
	out := o.Run(o.t, commands+"\n")
	if took := time.Since(began); took > time.Second {
		o.t.Logf("%.0f s: %.100s", took.Seconds(), strings.TrimSpace(commands))
	}
	return out
}

// twice runs each line of a step, and then each again. It returns the second output.
func (o *operator) twice(step e2e.PageStep) (out string) {
	o.t.Helper()
	for range 2 {
		out = ""
		for line := range strings.Lines(step.Script) {
			out += o.do(line)
		}
	}
	return out
}

func (o *operator) want(commands, says string) {
	o.t.Helper()
	if got := o.do(commands); !strings.Contains(got, says) {
		o.t.Fatalf("%s prints %q, want %q", commands, got, says)
	}
}

// wantAgain runs a step twice, and wants a text in its second output.
func (o *operator) wantAgain(step e2e.PageStep, says string) {
	o.t.Helper()
	if got := o.twice(step); !strings.Contains(got, says) {
		o.t.Fatalf("%s prints %q the second time, want %q", step.Script, got, says)
	}
}

func (o *operator) wantFailure(commands, says string) {
	o.t.Helper()
	o.want("! { "+commands+"; }", says)
}

// wantEvents appends an event, and wants all earlier ones on a number of nodes.
func (o *operator) wantEvents(nodes int) {
	o.t.Helper()
	o.do(". ./admin.sh && db EAPPEND proof Checked")
	o.events++
	o.want(`for node in $nodes; do db -h $node ESVER proof; done`, strings.Repeat(fmt.Sprintln(o.events-1), nodes))
	o.want("sierradb status db1 --wait 1m", fmt.Sprintf("nodes up: %d of %[1]d,", nodes))
}

// editor enters the keys. Without systemd, it also chooses settings with which the procedures take less time.
const editor = `edit() {
  sed -i 's/_KEY_ID=$/&YOUR_KEY/; s/_ACCESS_KEY=$/&YOUR_SECRET/' "$1"
  [ "$` + imageVariable + `" ] || sierradb setup . --set bucket.count=4 --set backup.interval_ms=500
}
EDITOR=edit`

// answers stands in for the operator who confirms each question. The test's own logins are those of root.
const answers = `sierradb() {
  [ "$1" != cluster ] || set -- cluster --yes --patience 2m "${@:2}"
  command sierradb "$@"
}
`

// shorthands are for the test's own steps, which run in the cluster's directory.
const shorthands = `push() { sierradb cluster push "$@"; }
start() { sierradb cluster start; }
roll() { sierradb cluster roll "$@"; }
restore() { sierradb cluster restore "$@"; }
on() { local words=("${@:2}"); ssh "root@$1" "${words[*]@Q}"; }
each() {
  local node; . ./admin.sh
  for node in $nodes; do on "$node" "$@" < /dev/null || return; done
}
settle() {
  local address; . ./admin.sh
  for address in $addresses; do sierradb status "$address" --wait 2m > /dev/null || return; done
}
`

// awaitPoint waits until the archive has all events that were appended before the call.
func (o *operator) awaitPoint() {
	o.t.Helper()
	began := time.Now()
	var waited time.Duration // before the next question
	awaitOutput(o.t, o.Shell, "state age_ms", func(out string) bool {
		age, err := strconv.ParseInt(strings.TrimSpace(out), 10, 64)
		isLater := err == nil && age < waited.Milliseconds()
		waited = time.Since(began)
		return isLater
	})
}

// setupSteps returns the steps of the manual for a cluster from "sierradb setup": the setup itself, those that change
// its machines, and those that use its archive. The test's order differs from that of the pages.
func setupSteps(t *testing.T) (setUp e2e.PageStep, machines, archive []e2e.PageStep) {
	var left []e2e.PageStep
	pages := []string{"production.md", "cluster.md", "archive.md", "backup-and-restore.md", "more-buckets.md"}
	for _, page := range pages {
		for _, step := range e2e.ReadSteps(t, e2e.ReadPage(t, "../../../../docs/operating/"+page)) {
			if page == "production.md" || step.NeedsSetup() {
				left = append(left, step)
			}
		}
	}
	take := func(texts ...string) (steps []e2e.PageStep) {
		for _, text := range texts {
			step := e2e.StepWith(t, left, text)
			steps = append(steps, step)
			left = slices.DeleteFunc(left, func(s e2e.PageStep) bool { return s == step })
		}
		return steps
	}
	setUp = take("create-cluster")[0]
	machines = take("cluster status", "PING", "--users", "cluster roll", "retire 0", "setup . db4", "retire db4")
	archive = take("current_archive", "cluster restore", "cluster clean", "bucket.count=64")
	if len(left) > 0 {
		t.Fatalf("the test does not run\n%s", left[0].Script)
	}
	return setUp, machines, archive
}

// TestProductionPage runs each command of docs/operating/production.md twice, and those of other pages for that
// cluster, on a network with only IPv6. Nothing in the pages is replaced. The procedures mostly wait, so two clusters
// share them.
func TestProductionPage(t *testing.T) {
	slowtest.Long(t)
	if os.Getenv(e2e.NamespacesVariable) == "" {
		t.Parallel()
	}
	setUp, machines, archive := setupSteps(t)
	if strings.Count(setUp.Script, "\n") > 10 || strings.Contains(setUp.Script, "openssl") {
		t.Errorf("the setup needs more than 10 lines, or openssl:\n%s", setUp.Script)
	}
	f := func(name string, steps []e2e.PageStep, before, after func(*operator)) {
		t.Run(name, func(t *testing.T) {
			o := becomeOperator(t, 6)
			if o == nil {
				return
			}
			o.do(answers + shorthands + editor + "\nmkdir ~/release && cp \"$(type -P sierradb)\" ~/release")
			o.wantAgain(setUp, "db1: unchanged\ndb2: unchanged\ndb3: unchanged\n")
			o.wantEvents(3)
			before(o)
			for _, step := range steps {
				o.followPage(step)
			}
			if hasSystemd() {
				o.want("sierradb cluster on db1 printenv SUDO_USER", "deploy")
				after(o)
				o.do("each journalctl > ../journal && ! grep -F -e YOUR_SECRET -f cluster.secret -f admin.password ../journal")
			}
		})
	}
	f("machines", machines, func(o *operator) {
		o.do("prometheus --config.file prometheus.yaml --web.listen-address 127.0.0.1:9100 2> /dev/null &")
		o.wantRefusals()
	}, func(o *operator) {
		o.changeSecret()
		o.rollMistakes()
		o.archiveInDirectory()
	})
	f("archive", archive, (*operator).wantGuards, func(o *operator) {
		o.restoreBesideWriter()
		o.interruptTool()
		o.missRestore()
		o.loseSite()
	})
}

// followPage runs a step between what leads to it and what it must achieve.
func (o *operator) followPage(step e2e.PageStep) {
	has := func(text string) bool { return strings.Contains(step.Script, text) }
	switch {
	case step.Shown != "":
		awaitOutput(o.t, o.Shell, strings.TrimSpace(step.Script),
			step.Shows) // the page says that the archive takes some seconds
		o.Follow(o.t, step)
	case has("--users"):
		o.renew(step)
		o.changeAuthority()
	case has("roll"):
		o.twice(step)
		o.do(commandsWith(o.t, "upgrading.md", "ECLUSTER UPGRADE"))
		o.wantEvents(3)
	case has("retire 0"):
		o.replaceDisk(step)
	case has("setup . db4"): // this machine has only the disk of its system
		o.do("on db4 umount /var/lib/sierradb")
		o.want(step.Script, "db4: warning: no disk is mounted")
		o.do(step.Script)
		o.wantEvents(4)
	case has("retire"):
		o.twice(step)
		o.want("on db4 systemctl is-active sierradb || true", "inactive")
		o.wantEvents(3)
	case has("clean"):
		o.wantFailure("sierradb cluster clean /var/lib/sierradb/2", "the cluster runs in")
		o.wantFailure("command "+strings.TrimSpace(step.Script), "deleted for good on db1, db2, db3")
		o.do("each test -e /var/lib/sierradb/1/store.state")
		o.twice(step)
		o.do("each test ! -e /var/lib/sierradb/1")
		o.wantEvents(3)
	case has("drill"):
		o.wantEvents(3)
		o.awaitPoint()
		o.wantAgain(step, fmt.Sprintf("%d events in 1 stream", o.events))
	case has("bucket.count=64"):
		o.twice(step)
		o.wantEvents(3)
		o.want("sierradb status db3 --wait 1m", "healthy buckets: 64 of 64")
	case has("restore"):
		o.restore(step)
	default:
		o.t.Fatalf("the test does not know what this must achieve:\n%s", step.Script)
	}
}

// restore interrupts a restore twice. A copy of the directory cancels the first one, and finishes the second.
func (o *operator) restore(step e2e.PageStep) {
	command := strings.TrimSpace(step.Script)
	o.do(interrupt + "db ECLUSTER FACTOR 5 && rm -rf ../copy && cp -a . ../copy")
	o.wantFailure(command+" --set bucket.count=6", "multiple of")
	o.wantFailure(command+" --from /var/lib/sierradb/none", "This run has stopped no node")

	o.want(`interrupt_at "*'create-cluster'*" `+command, "interrupted")
	o.wantFailure("start", "is unfinished")
	o.wantFailure("on db1 systemctl start sierradb", "Assertion failed")
	o.do("sierradb cluster -C ../copy cancel && on db1 test ! -e /var/lib/sierradb/2 && settle")
	o.wantEvents(3)

	o.want(`interrupt_at "*'enable'*" `+command, "interrupted")
	o.wantFailure("sierradb cluster cancel", "too late")
	o.do(command + " -C ../copy")
	o.twice(step)
	o.wantEvents(3)
	o.want("db ECLUSTER", "replication factor: 5")
	o.wantFailure("restore /var/lib/sierradb/2 --set bucket.count=64", "name a new one")
	o.wantFailure("restore /var/lib/sierradb/1", "has files in /var/lib/sierradb/1")
}

// wantRefusals checks that the cluster needs the page's login, and that a refusal shows in the exit code.
func (o *operator) wantRefusals() {
	o.wantFailure("db ECLUSTER DRAIN 2", "INVALIDARG")
	o.wantFailure("SIERRA_USER=app db ECLUSTER UPGRADE", "WRONGPASS")
	o.wantFailure("SIERRA_USER=app SIERRA_PASSWORD_FILE=app.password db ECLUSTER UPGRADE", "NOPERM")
	o.wantFailure("SIERRA_USER=app sierradb status db1", "WRONGPASS")
	o.wantFailure("SIERRA_TLS_CA= sierradb status db1", "DENIED")
	o.wantFailure("curl -fsS http://db1:9090/metrics", "403")
	o.wantFailure("curl -fsS --cacert ca.crt https://db1:9090/metrics", "401")
}

// wantGuards makes the mistakes after which a machine must be as it was.
func (o *operator) wantGuards() {
	mistake := func(commands, says string) {
		o.t.Helper()
		o.wantFailure("(rm -rf ../copy && cp -r . ../copy && cd ../copy && "+commands+" && push db2)", says)
	}
	const byHand = " && on db2 sh < db2/install"
	mistake("sierradb setup . --set dir=/var/lib/sierradb/9"+byHand, "the server runs in /var/lib/sierradb/1")
	mistake("sierradb setup . --set bucket.count=16"+byHand, "the server would not start")
	mistake("sierradb setup . --set cluster.old_secret_file=/etc/sierradb/none", "the server would not start")
	mistake("rm cluster.secret && sierradb password cluster.secret", "cluster.secret differs")
	mistake("cp /bin/true program", "is no build of sierradb")

	o.do(`on db2 sh -c 'echo "limits.connections = 99" >> /etc/sierradb/sierradb.toml'`)
	o.wantFailure("push db2", "has lines that node.toml lacks: limits.connections.")
	o.do("on db2 sed -i /^limits.connections/d /etc/sierradb/sierradb.toml")
	const unit = "/etc/systemd/system/sierradb.service"
	o.do("on db2 sed -i '/^User=/a Environment=KEY=hidden' " + unit)
	o.wantFailure("push db2", "has lines that were added by hand: Environment.")
	o.do("on db2 sed -i /hidden/d " + unit)
	o.do("head -n -1 db2/install | on db2 sh")
	o.want("push db2", "db2: unchanged")

	// A power cut has kept an installation from recording the directory.
	o.do(`on db2 sh -c 'echo /var/lib/sierradb/0 > /etc/sierradb/.installed/dir'`)
	o.want("push", "db2: changed")

	o.do("on db2 sed -i /^app/d /etc/sierradb/users")
	o.want("sierradb cluster status || true", "these files are not pushed to all nodes yet: users")
	o.do("push && sierradb cluster status --wait 1m --users users")
}

// renew gives db2 a certificate that ends tomorrow, and adds a user.
func (o *operator) renew(step e2e.PageStep) {
	awaitOutput(o.t, o.Shell, "curl -s 127.0.0.1:9100/api/v1/query --data-urlencode 'query=sum(max_over_time(up[1h]))'",
		func(answer string) bool { return strings.Contains(answer, `,"3"]`) })
	o.do("kill $!")
	o.do(`openssl req -x509 -key db2/node.key -CA ca.crt -CAkey ca.key -days 1 -subj /CN=db2 ` +
		`-addext basicConstraints=critical,CA:FALSE -addext subjectAltName=DNS:db2 -out db2/node.crt`)
	o.do(`cp -a . ../outdated && echo "audit $(sierradb password audit.password) read=*" >> users`)
	o.twice(step)
	o.want("SIERRA_USER=audit SIERRA_PASSWORD_FILE=audit.password db -h db3 PING", "PONG")
	o.wantFailure("sierradb cluster -C ../outdated push", "These differ: db2/node.crt, users.")
	o.wantFailure("on db1 sh < ../outdated/db1/install", "These differ: db2/node.crt users.")
	o.do("openssl x509 -in db2/node.crt -checkend 30000000")
	o.awaitCertificates()
}

// awaitCertificates waits until each node shows clients the certificate that the directory has.
func (o *operator) awaitCertificates() {
	const compare = `for node in $nodes; do
  openssl s_client -connect $node:9090 2> /dev/null | openssl x509 | cmp - $node/node.crt
done`
	awaitOutput(o.t, o.Shell, compare, func(differences string) bool { return differences == "" })
}

// authorityCommand matches the commands in the help of setup that change the certificate authority.
var authorityCommand = regexp.MustCompile(`(?m)^.*new-ca.* && .*$`)

func (o *operator) changeAuthority() {
	o.do("cp ca.crt ../old.crt")
	commands := authorityCommand.FindAllString(o.do("sierradb help setup"), -1)
	if len(commands) != 3 {
		o.t.Fatalf("the help of setup changes the authority with %q, expected three commands", commands)
	}
	for _, command := range commands {
		o.twice(e2e.PageStep{Script: strings.TrimSpace(command) + "\n"})
		o.awaitCertificates()
		o.wantEvents(3)
	}
	o.wantFailure("SIERRA_TLS_CA=../old.crt sierradb status db1", "certificate")
}

func (o *operator) replaceDisk(step e2e.PageStep) {
	o.do("on db1 systemctl stop sierradb && on db1 umount /var/lib/sierradb && sierradb cluster push db1")
	o.wantFailure("on db1 systemctl restart sierradb", "Assertion failed")
	mountDisk(o.t, o.Shell, "db1")
	o.wantFailure("on db1 sierradb-run create-cluster", "of a cluster runs at")
	o.twice(step)
	o.wantEvents(3)
}

// restoreBesideWriter has a writer that runs, and then one that begins after the check. Whether that restore succeeds
// or goes back, no event may be missing. A repeat does not look for writers.
func (o *operator) restoreBesideWriter() {
	o.do("touch ../busy; while [ -e ../busy ]; do db -h db3 EAPPEND busy Written; done > ../acknowledged &")
	o.wantFailure("restore /var/lib/sierradb/4", "stop the writers")
	o.do("rm ../busy; wait $!")
	o.do(`interrupt_at "*'lock'*" sierradb cluster restore /var/lib/sierradb/4`)
	o.do("db -h db3 -r -1 -i 0.002 EAPPEND busy Written >> ../acknowledged 2> /dev/null &")
	o.t.Log(o.do("restore /var/lib/sierradb/4 || settle"))
	o.do("wait $! || true")
	acknowledged, _ := strconv.Atoi(strings.TrimSpace(o.do("grep -cx stream_version ../acknowledged")))
	last, err := strconv.Atoi(strings.TrimSpace(o.do("db ESVER busy")))
	if err != nil || acknowledged == 0 || last+1 < acknowledged {
		o.t.Fatalf("%d appends were acknowledged, and the last version is %d (%v)", acknowledged, last, err)
	}
	o.wantEvents(3)
	o.do("restore /var/lib/sierradb/4")
	o.want("db ESVER busy", fmt.Sprintln(last))
	o.wantEvents(3)
}

func (o *operator) changeSecret() {
	o.do("mv cluster.secret old.secret && sierradb password cluster.secret")
	o.do("sierradb setup . --set cluster.old_secret_file=/etc/sierradb/old.secret && push && roll")
	o.do("sed -i /old_secret_file/d node.toml && push && roll")
	o.wantEvents(3)
}

func (o *operator) loseSite() {
	o.awaitPoint()
	o.do("last=$(current_archive) && each systemctl stop sierradb && each umount /var/lib/sierradb")
	for _, machine := range []string{"db1", "db2", "db3"} {
		mountDisk(o.t, o.Shell, machine)
	}
	o.wantFailure("push && on db1 sierradb-run create-cluster", "sierradb create-cluster: ")
	o.wantFailure("restore /var/lib/sierradb/1", "after a lost site, add --no-proof")
	o.wantFailure("restore /var/lib/sierradb/1 --no-proof", "add --from URL")
	o.twice(e2e.PageStep{Script: `push && restore /var/lib/sierradb/1 --no-proof --from "$last"`})
	o.wantEvents(3)
}

// commandsWith returns the first block of a page, fenced or indented, that has a text.
func commandsWith(t *testing.T, page, text string) string {
	t.Helper()
	for paragraph := range strings.SplitSeq(e2e.ReadPage(t, "../../../../docs/operating/"+page), "\n\n") {
		if !strings.Contains(paragraph, text) {
			continue
		}
		if fenced := e2e.CodeBlock.FindStringSubmatch(paragraph); fenced != nil {
			return fenced[2]
		}
		if strings.HasPrefix(paragraph, "    ") {
			return paragraph + "\n"
		}
	}
	t.Fatalf("no commands in %s have %q", page, text)
	return ""
}
