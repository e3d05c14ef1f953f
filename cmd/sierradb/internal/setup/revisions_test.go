package setup

import (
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
	c.run(Request{Names: []string{"balancer"}, Program: []byte("another build")})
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

// A directory may have files that an earlier release has generated, such as the ssh.sh of 0.11.0.
func TestRun_LeavesFilesThatItNoLongerGenerates(t *testing.T) {
	const script = "push() { sierradb cluster push; }\n"
	c := newCluster(t)
	c.put("ssh.sh", script)
	c.put(offeredFile, c.read(offeredFile)+Checksum([]byte(script))+"  ssh.sh\n")
	revisions := c.read(revisionsFile)
	report := c.wantWritten(c.asNode(), "")
	if len(report.Warnings) > 0 || c.read("ssh.sh") != script || c.read(revisionsFile) != revisions {
		t.Errorf("ssh.sh has %q, the revisions are %q, and the warnings %q", c.read("ssh.sh"), c.read(revisionsFile),
			report.Warnings)
	}
}
