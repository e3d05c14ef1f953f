package server

import (
	"slices"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// rehearsalSetup has what the reader of the pages already has: a way to start and stop a server, and a client.
const rehearsalSetup = `export SIERRADB_NETWORK_CLIENT_ADDRESS=127.0.0.1:9090
db() { redis-cli -3 --json -p 9090 "$@"; }
current() { db ECLUSTER STATE | jq -r .backup.location; }
await() {
  sierradb status 127.0.0.1:9090 --wait 30s > /dev/null
  until sierradb verify --dir "$(current)" > /dev/null 2>&1; do sleep 0.1; done
}
serve() { sierradb --dir "$1" --set backup.to=offsite 2>> server.log & await; }
stop() { kill $!; wait $!; }
mkdir offsite backup
`

// A rehearsal supplies the accidents for archive.md and backup-and-restore.md, and follows their remedies.
type rehearsal struct {
	*testing.T
	sh    *e2e.Shell
	ports e2e.PagePorts
	left  []e2e.PageStep
}

// TestRecoveryPage runs the commands of both pages, with other paths and ports, and a directory as the archive.
func TestRecoveryPage(t *testing.T) {
	slowtest.Skip(t)
	e2e.NeedPrograms(t, "bash", "jq")
	pages := e2e.ReadPage(t, e2e.OperatingFolder+"archive.md") +
		e2e.ReadPage(t, e2e.OperatingFolder+"backup-and-restore.md")
	pages = strings.NewReplacer("s3://BUCKET/PREFIX?region=eu-central-1", "offsite", "/var/lib/sierradb/", "",
		"/backup/", "backup/", "export AWS", "# export AWS").Replace(pages)
	r := &rehearsal{T: t, sh: e2e.StartShell(t), ports: make(e2e.PagePorts)}
	r.left = e2e.ReadSteps(t, r.ports.Replace(t, pages))
	r.left = slices.DeleteFunc(r.left, e2e.PageStep.NeedsSetup) // TestProductionPage has machines for them

	r.take("aws s3api")      // TestArchive_LifecycleRule has an S3 server for it
	r.take("backup/db1")     // TestClusterPage has a cluster for it
	r.take("stats --ends")   // runSplitDrill restores a cluster by hand
	r.take("create-cluster") // runSplitDrill has this step, too
	r.do(rehearsalSetup)
	r.do(strings.TrimSpace(r.take("--set 'backup.to").Script) + " 2> server.log & await")
	r.follow("OLD=1")
	r.do("for name in Placed Paid Packed; do db EAPPEND order-1 $name; done")

	r.do("db ETRIM order-1 MAXLEN 1 && db EAPPEND order-1 Shipped")
	_, since, _ := strings.Cut(r.follow("grep"), "committed=")
	r.do("stop; SINCE=" + strings.Fields(since)[0])
	r.follow("--undo-since")
	r.wantEvents("serve 2")

	r.do("FIRST=$(db EAPPEND order-1 Cancelled | jq -r .event_id) && db EAPPEND order-1 Refunded && stop && OLD=2 NEW=3")
	r.follow("--before")
	r.wantEvents("serve 3")

	r.do("OLD_ARCHIVE=$(current) && stop && rm -r 1 2 3 && NEW=4")
	r.do(`sierradb restore "$ARCHIVE" "$NEW" 2>&1 | grep current && ARCHIVE=$OLD_ARCHIVE`)
	r.follow(`restore "$ARCHIVE" "$NEW"`)
	r.wantEvents("serve 4")
	r.do("NEW_ARCHIVE=$(current) ARCHIVE=$(current) OLD=4 NEW=5")
	r.follow("prune")
	r.follow(`verify --dir "$NEW_ARCHIVE"`)

	r.follow("sierradb backup")
	r.do(`stop; segment=$(grep -rlF Packed 4 | head -1) && offset=$(grep -aboF Packed "$segment" | head -1 | cut -d: -f1)
printf XXXXXX | dd of="$segment" bs=1 seek="$offset" conv=notrunc status=none && ! sierradb verify --dir 4`)
	r.follow("sierradb repair")
	r.wantEvents("serve 4")
	r.follow("$OLD/replaced")

	drill, _, _ := strings.Cut(r.take("drill").Script, "  #")
	r.do(drill + " 2> drill.log &")
	r.do("sierradb status 127.0.0.1:9099 --wait 30s && db() { redis-cli -3 --json -p 9099 \"$@\"; }")
	r.wantEvents("true")
	if len(r.left) > 0 {
		t.Errorf("the test does not run\n%s", r.left[0].Script)
	}
}

func (r *rehearsal) do(script string) string {
	r.Helper()
	return r.sh.Run(r.T, r.ports.Replace(r.T, script)+"\n")
}

// take returns the step of the pages that has a text.
func (r *rehearsal) take(text string) e2e.PageStep {
	r.Helper()
	step := e2e.StepWith(r.T, r.left, text)
	r.left = slices.DeleteFunc(r.left, func(s e2e.PageStep) bool { return s == step })
	return step
}

// follow runs a step, which must print what the page shows, if it shows anything.
func (r *rehearsal) follow(text string) string {
	r.Helper()
	step := r.take(text)
	got := r.sh.Run(r.T, step.Script)
	step.WantIn(r.T, got)
	return got
}

func (r *rehearsal) wantEvents(start string) {
	r.Helper()
	const want = `["Placed","Paid","Packed","Shipped"]` + "\n"
	if got := r.do(start + " && db ESCAN order-1 - + | jq -c '[.events[].event_name]'"); got != want {
		r.Fatalf("after %s, the stream has %swant %s", start, got, want)
	}
}
