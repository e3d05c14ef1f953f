package cli

import (
	"fmt"
	"strings"
	"testing"
)

func TestZone_Accepted(t *testing.T) {
	f := func(want string, env []string, args ...string) {
		t.Helper()
		at(t)
		if got := mustLoad(t, env, args...).nodeOptions().Zone; got != want {
			t.Errorf("%q %q: the zone is %q, want %q", env, args, got, want)
		}
	}
	f("", nil)
	f("eu-1a", nil, "--zone", "eu-1a")
	f("Rack_7.b", []string{`SIERRADB_NODE_ZONE="Rack_7.b"`})
	f("b", nil, "--zone", "0=a, 1=b, 2=c", "--node-count=3", "--node-index=1")

	pod := []string{"--node-count=3", "--node-index=4", "--join=db1:7100", "--set=node.join_beyond_count=true"}
	f("label", []string{zoneVariable + "=label"}, pod...)
	f("e", []string{zonesVariable + "=0=a,4=e", zoneVariable + "=label"}, pod...)
	f("own", []string{zoneVariable + "=label", "SIERRADB_NODE_ZONE=own"}, pod...)
	at(t, "sierradb.toml", "node.zone = 7")
	if got := mustLoad(t, []string{zoneVariable + "="}).Node.Zone; got != "7" {
		t.Errorf("beside a pod without the label, the zone of the file becomes %q", got)
	}
}

func TestZone_Refused(t *testing.T) {
	f := func(want string, args ...string) {
		t.Helper()
		at(t)
		in, err := parseArgs(args)
		if err != nil {
			t.Fatal(err)
		}
		if _, problems := load(in, nil); !strings.Contains(fmt.Sprint(problems), want) {
			t.Errorf("%q: %v, want %q", args, problems, want)
		}
	}
	for _, zone := range []string{"eu 1a", "eu/1a", "a,b", "zürich", strings.Repeat("a", 64), "0=", "x=a", "0=a,b"} {
		f("node.zone must be a name of up to 63 letters, digits and ._-", "--zone", zone)
	}
	f("it names node 0 twice", "--zone", "0=a,0=b")
	f("add 2=ZONE to the list", "--zone", "0=a,1=b", "--node-count=3", "--node-index=2")
	f("name only its own zone", "--zone", "0=a,1=b", "--join=db1:7100")
}
