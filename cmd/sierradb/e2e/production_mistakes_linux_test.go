package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// interrupt defines a function that runs a command of ssh.sh, and kills it before the first login or change of
// node.toml for which a condition holds. It then prints "interrupted".
const interrupt = `interrupt_when() {
  rm -f ../interrupted
  (
    condition=$1 victim=$BASHPID
    check() { if eval "$condition"; then touch ../interrupted; kill -KILL $victim $BASHPID; fi; }
    eval "real_$(declare -f on)"
    on() { check "$@"; real_on "$@"; }
    sierradb() { [[ $* != *--set* ]] || check "$@"; command sierradb "$@"; }
    "${@:2}"
  )
  [ ! -e ../interrupted ] || echo interrupted
}
`

// TestProductionInterruptions interrupts a split before each of its steps. After each, the operator starts what can be
// started, and clients append where they can. No acknowledged event may be missing in the end.
func TestProductionInterruptions(t *testing.T) {
	if os.Getenv("SIERRADB_E2E_LONG")+os.Getenv(machinesVariable) == "" {
		t.Skip(".ci/systemd runs this test")
	}
	o := becomeOperator(t, 6)
	if o == nil {
		return
	}
	o.do(editor + "\n" + interrupt + section(t, "production.md", "Set up")[0].script)
	o.wantEvents(3)
	var acknowledged []string
	attempts := 0
	attempt := func(condition string) (out string) {
		attempts++
		out = o.do(": > ../steps; interrupt_when '" + condition + "' restore /var/lib/sierradb/2 --set bucket.count=8")
		o.do("for node in $nodes; do on $node systemctl start sierradb || true; done")
		for _, node := range []string{"db1", "db2", "db3"} {
			stream := fmt.Sprint("late-", attempts, "-", node)
			appended := o.do(fmt.Sprintf("timeout 3 bash -c '. ./admin.sh; db -h %s EAPPEND %s Late' || true", node, stream))
			if strings.Contains(appended, "stream_version") {
				acknowledged = append(acknowledged, stream)
			}
		}
		return out
	}

	attempt(`[[ $1 = setup ]]`)
	o.wantFailure("start", "cancel_restore")
	o.do("cancel_restore && on db1 test ! -e /var/lib/sierradb/2")
	o.wantEvents(3)

	// The other nodes have the new directory, and wait for the first one.
	attempt(`[[ $1 = db1 && $2 = sh ]] && grep -q sierradb/2 node.toml`)
	o.want("cancel_restore | tail -n 1", "the cluster runs in /var/lib/sierradb/1\n")
	o.wantEvents(3)
	o.wantFailure("retire db3", "index")
	o.wantFailure("retire 7", "ECLUSTER lists its nodes")

	// Once node.toml has the new directory, a repeat has other steps.
	isDecided := false
	for step := 1; ; step++ {
		out := attempt(fmt.Sprintf("echo >> ../steps; [ $(wc -l < ../steps) -ge %d ]", step))
		switch {
		case attempts > 100:
			t.Fatalf("the restore never ends:\n%s", out)
		case strings.Contains(out, "the old cluster runs again"): // the archive has lacked a late event
			step--
		case !isDecided && strings.Contains(o.do("cat node.toml"), "/var/lib/sierradb/2"):
			isDecided = true
			step = 0
		case strings.Contains(out, "start the writers"):
			for _, stream := range acknowledged {
				o.want("for node in $nodes; do db -h $node ESVER "+stream+"; done", "0\n0\n0\n")
			}
			o.wantEvents(3)
			o.wantFailure("echo /var/lib/sierradb/1 4 > .previous && cancel_restore", "too late")
			t.Logf("%d attempts, and %d appends between them", attempts, len(acknowledged))
			return
		case !strings.HasSuffix(out, "interrupted\n"):
			t.Fatalf("the restore has failed by itself:\n%s", out)
		}
	}
}

// rollMistakes rolls wrong settings in as far as they get, and then the right ones.
func (o *operator) rollMistakes() {
	o.do("cp node.toml ../right.toml")
	o.wantFailure("sierradb setup . --set network.client_address=127.0.0.1:9090 && push && patience=1s roll", "waiting")
	o.do("sierradb setup . --set network.client_address=:6380 && push && roll")
	o.do("cp ../right.toml node.toml && push && roll")
	o.wantEvents(3)

	o.await(o.t, "sierradb status db1", func(report string) bool { return strings.Contains(report, "verdict: healthy") })
	out := o.do("sed -i s/s3.example.com/s3.example.com:444/ node.toml && push && ! roll")
	if !strings.Contains(out, "the archive fails since") || strings.Contains(out, "db3: restarting") {
		o.t.Fatalf("a roll with a wrong endpoint prints\n%s", out)
	}
	o.do("cp ../right.toml node.toml && push && roll")
	o.wantEvents(3)
}
