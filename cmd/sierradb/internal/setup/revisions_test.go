package setup

import (
	"path/filepath"
	"strings"
	"testing"
)

func (c *cluster) copy() *cluster {
	other := emptyCluster(c.t)
	other.now = c.now
	for name, content := range c.files() {
		other.put(name, content)
	}
	return other
}

// asNode returns a request for a node that this directory has installed.
func (c *cluster) asNode() Request {
	return Request{Installed: map[string]Revisions{"db1": ParseRevisions(c.read(revisionsFile))}}
}

// installOver runs the guard of the script install on a node that another directory has installed.
func (c *cluster) installOver(other *cluster) string {
	c.put("../installed/revisions", other.read(revisionsFile))
	return c.bash(`eval "$(sed '$d' db1/install)"; stage=../stage installed=../installed; mkdir -p $stage/{etc,own}
unpack_all; (refuse_outdated_copy) || true`)
}

func TestRun_OutdatedCopy(t *testing.T) {
	c := newCluster(t)
	users := c.read("users")
	c.put("users", users+"# contractor\n")
	c.run(Request{})
	old := c.copy()
	c.put("users", users)
	c.run(Request{Settings: []Setting{{"limits.connections", "99"}}})

	old.wantRefusal(c.asNode(), "db1 has got newer files from another copy. These differ: node.toml, users")
	if got := old.installOver(c); !strings.Contains(got, "These differ: node.toml users.") {
		t.Errorf("install prints %q", got)
	}
	if got := c.installOver(old); got != "" {
		t.Errorf("the current install prints %q", got)
	}

	forced := c.asNode()
	forced.Force = true
	old.run(forced)
	c.wantRefusal(old.asNode(), "outdated")
	if got := old.installOver(c); got != "" {
		t.Errorf("after --force, install prints %q", got)
	}
}

func TestRun_CopyWithTheSameFiles(t *testing.T) {
	c := newCluster(t)
	c.run(Request{Names: []string{"balancer"}, Program: []byte("0.9.0")})
	bare := c.copy()
	bare.remove(revisionsFile)
	bare.put("node.toml", "# mine\n"+bare.read("node.toml"))
	bare.run(Request{Settings: []Setting{{"dir", `"/var/lib/sierradb/2"`}, {"bucket.count", "64"}}})
	if got := bare.installOver(c); got != "" {
		t.Errorf("install prints %q", got)
	}

	bare.remove(revisionsFile)
	bare.now = bare.now.Add(300 * day)
	bare.wantWritten(c.asNode(), "db1/node.crt db2/node.crt db1/install db2/install")
	c.wantRefusal(bare.asNode(), "These differ: db1/node.crt, db2/node.crt")
}

func TestRun_KeepsTheEarlierScript(t *testing.T) {
	const earlier = "make_new_cluster() { :; }\n"
	c := newCluster(t)
	c.put("ssh.sh", earlier)
	c.wantWritten(Request{}, "")
	c.put(offeredFile, Checksum([]byte(earlier))+"  ssh.sh\n")
	c.wantWritten(Request{}, "ssh-0.9.0.sh ssh.sh")
	if c.read(EarlierScript) != earlier {
		t.Errorf("%s has %q", EarlierScript, c.read(EarlierScript))
	}
}

// TestScripts_Functions puts a program that prints its arguments in place of sierradb.
func TestScripts_Functions(t *testing.T) {
	c := newCluster(t)
	c.put("../bin/sierradb", "#!/bin/sh\n"+`shift 3; echo "$@"; [ "$1" != roll ] || sh -c "$SIERRA_SSH db1 true"`)
	got := c.bash(`chmod +x ../bin/*; PATH=$PWD/../bin:$PATH; . ./ssh.sh; on() { echo "mine: $*"; }
push db1; patience=5m roll; retire 3; from=URL accept_loss=yes restore DIR --before ID; cancel_restore
cd ` + Quote(filepath.Clean(newCluster(t).dir)) + `; push 2>&1 | cut -c 1-23; each true 2>&1 | cut -c 1-23`)
	const want = `push --patience 1h db1
roll --patience 5m
mine: db1 sh -c true
retire --patience 1h --yes 3
restore --patience 1h --yes --from URL --no-proof DIR --before ID
cancel --patience 1h --yes
start --patience 1h
these functions work on
these functions work on
`
	if got != want {
		t.Errorf("the functions run\n%s", got)
	}
}
