package setup

import (
	"crypto/x509"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pelletier/go-toml/v2"

	"sierradb/cmd/sierradb/internal/textfile"
	"sierradb/core/access"
	"sierradb/internal/testkit/testenv"
)

// A cluster is a directory under test, with a clock.
type cluster struct {
	t   *testing.T
	dir string
	now time.Time
}

func emptyCluster(t *testing.T) *cluster {
	return &cluster{t, filepath.Join(t.TempDir(), "production"), time.Now()}
}

func newCluster(t *testing.T) *cluster {
	c := emptyCluster(t)
	c.run(Request{Nodes: []Node{{Host: "db1"}, {Host: "db2"}}})
	return c
}

// flatSettings stands in for the server's reader, which the tests of the command line use.
func flatSettings(_ string, text []byte) (map[string]string, error) {
	var tables map[string]any
	err := toml.Unmarshal(text, &tables)
	values := make(map[string]string)
	for name, value := range tables {
		table, isTable := value.(map[string]any)
		if !isTable {
			values[name] = fmt.Sprint(value)
		}
		for key, value := range table {
			values[name+"."+key] = fmt.Sprint(value)
		}
	}
	return values, err
}

func (c *cluster) try(r Request) (Report, error) {
	r.Dir, r.Now, r.ReadSettings = c.dir, c.now, flatSettings
	return Run(r)
}

func (c *cluster) run(r Request) Report {
	c.t.Helper()
	report, err := c.try(r)
	if err != nil {
		c.t.Fatal(err)
	}
	c.wantSettled()
	return report
}

// wantSettled looks after each run, because push installs what one run has written: each certificate has its names, and
// a further run changes nothing.
func (c *cluster) wantSettled() {
	c.t.Helper()
	files := c.files()
	report, err := c.try(Request{})
	c.must(err)
	if !maps.Equal(files, c.files()) {
		c.t.Fatalf("a further run has written %q", report.Written)
	}
	for _, node := range report.Nodes {
		if files["ca.key"] != "" && len(report.Warnings) == 0 {
			c.wantValid(node, files["ca.crt"], strings.Fields(files["names"])...)
		}
	}
}

func (c *cluster) wantWritten(r Request, names string) Report {
	c.t.Helper()
	report := c.run(r)
	if got := strings.Join(report.Written, " "); got != names {
		c.t.Fatalf("the run has written %q, want %q", got, names)
	}
	return report
}

// wantRefusal also wants that nothing is written.
func (c *cluster) wantRefusal(r Request, says string) {
	c.t.Helper()
	before := c.files()
	if _, err := c.try(r); err == nil || !strings.Contains(err.Error(), says) {
		c.t.Errorf("the error is %v, want %q", err, says)
	}
	if !maps.Equal(before, c.files()) {
		c.t.Errorf("a run that has failed with %q has changed files", says)
	}
}

func (c *cluster) files() map[string]string {
	files := make(map[string]string)
	fs.WalkDir(os.DirFS(c.dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			files[name] = c.read(name)
		}
		return nil
	})
	return files
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) read(name string) string {
	c.t.Helper()
	content, err := os.ReadFile(filepath.Join(c.dir, name))
	c.must(err)
	return string(content)
}

func (c *cluster) put(name, content string) {
	c.t.Helper()
	c.must(os.MkdirAll(filepath.Dir(filepath.Join(c.dir, name)), 0o700))
	c.must(os.WriteFile(filepath.Join(c.dir, name), []byte(content), 0o644))
}

func (c *cluster) remove(name string) { c.must(os.RemoveAll(filepath.Join(c.dir, name))) }

// wantValid verifies the certificate of a node as a client with these authorities does.
func (c *cluster) wantValid(node, authorities string, hosts ...string) {
	c.t.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(authorities))
	leaf, err := x509.ParseCertificate(pemBlocks(c.read(node + "/node.crt"))[0].Bytes)
	c.must(err)
	for _, host := range append(hosts, node) {
		_, err := leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: host, CurrentTime: c.now})
		c.must(err)
	}
}

// bash runs commands in the directory.
func (c *cluster) bash(commands string, programs ...string) string {
	c.t.Helper()
	for _, program := range append(programs, "bash") {
		if _, err := exec.LookPath(program); err != nil || runtime.GOOS == "windows" {
			testenv.Missing(c.t, "this test needs Unix and %s", program)
		}
	}
	cmd := exec.Command("bash", "-ec", commands)
	cmd.Dir = c.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s: %v\n%s", commands, err, out)
	}
	return string(out)
}

func TestRun_Repeats(t *testing.T) {
	c := newCluster(t)
	c.wantValid("db1", c.read("ca.crt"))
	users, err := textfile.ParseUsers("users", []byte(c.read("users")))
	if err != nil || users == nil || !strings.Contains(c.read("users"), access.HashOf(c.read("app.password")).String()) {
		t.Fatalf("the users don't have the passwords: %v", err)
	}
	c.wantWritten(Request{}, "")
	c.wantWritten(Request{Nodes: []Node{{Host: "db2"}, {Host: "db1"}}}, "")
	report := c.wantWritten(Request{Nodes: []Node{{"db3", "eu-1c", true}}},
		"node.toml db3/zone db3/node.key db3/node.crt db1/install db2/install db3/install admin.sh prometheus.yaml")
	if !slices.Equal(report.Nodes, []string{"db1", "db2", "db3"}) ||
		!strings.Contains(c.read("prometheus.yaml"), `["db1:9090", "db2:9090", "db3:9090"]`) {
		t.Errorf("the nodes are %q, and Prometheus has\n%s", report.Nodes, c.read("prometheus.yaml"))
	}
	c.wantWritten(Request{Nodes: []Node{{Host: "db3"}}}, "")
}

// TestRun_Interrupted leaves each prefix of the files of a first run.
func TestRun_Interrupted(t *testing.T) {
	request := Request{Nodes: []Node{{Host: "db1"}}}
	whole := emptyCluster(t)
	order := whole.run(request).Written
	for n := range slices.Index(order, "db1/install") + 1 {
		c := emptyCluster(t)
		for _, name := range order[:n] {
			c.put(name, whole.read(name))
		}
		if got := c.run(request).Written; !slices.Equal(got, order[n:]) {
			t.Errorf("after %q, the run has written %q", order[:n], got)
		}
		c.wantValid("db1", c.read("ca.crt"))
	}
}

func TestRun_SecretsAreOnlyTheOwners(t *testing.T) {
	c := newCluster(t)
	if got := c.bash(`find . -perm -040 -o -perm -004`); got != "" {
		t.Errorf("others can read\n%s", got)
	}
	c.bash(`chmod 644 ca.key cluster.secret users archive.env *.password db1/node.key db1/install`)
	c.run(Request{})
	if got := c.bash(`find . -perm -040 -o -perm -004`); got != "" {
		t.Errorf("after a copy, others can still read\n%s", got)
	}
}

func TestRun_Refusals(t *testing.T) {
	f := func(says string, change func(c *cluster)) {
		t.Helper()
		c := newCluster(t)
		change(c)
		c.wantRefusal(Request{Nodes: []Node{{Host: "db3"}}}, says)
	}
	for _, name := range []string{"cluster.secret", "users", "node.toml", "ca.crt"} {
		f(name+" is missing", func(c *cluster) { c.remove(name) })
	}
	f("node.crt: the file is missing; bring back ca.key", func(c *cluster) { c.remove("ca.key") })
	f("is the key of no certificate", func(c *cluster) { c.put("ca.key", c.read("db1/node.key")) })
	f("without a passphrase", func(c *cluster) { c.put("db1/node.key", "") })
	f("no authority in ca.crt has signed", func(c *cluster) { c.put("db1/node.crt", newCluster(t).read("db1/node.crt")) })
	f("cluster.secret is empty", func(c *cluster) { c.put("cluster.secret", "\n") })
	f("users:1", func(c *cluster) { c.put("users", "app reed=*\n") })
	f("archive.env:2: expected NAME=VALUE", func(c *cluster) { c.put("archive.env", "A=1\nexport B=2\n") })
	f("cluster.secret is missing", func(c *cluster) { c.bash("rm -r cluster.secret db1 db2") })
	f("is no zone", func(c *cluster) { c.put("db1/zone", "$(reboot)\n") })
	f("the authority has ended", func(c *cluster) { c.now = c.now.Add(authorityLife + day) })
	f("which no node may have", func(c *cluster) {
		c.put("node.toml", c.read("node.toml")+`cluster.tls_key = "/etc/sierradb/ca.key"`)
	})

	c := emptyCluster(t)
	c.wantRefusal(Request{}, "has no nodes yet")
	c.wantRefusal(Request{Nodes: []Node{{Host: "users"}}}, "has the name of a file")
	c.wantRefusal(Request{Settings: []Setting{{"dir", `"data"`}}}, "must be an absolute path")
	c.wantRefusal(Request{Settings: []Setting{{"dir", `"/a %n"`}}}, "must be an absolute path of letters")
	c.put("notes.txt", "")
	c.wantRefusal(Request{Nodes: []Node{{Host: "db1"}}}, "has other files")
}

func TestRun_Renews(t *testing.T) {
	c := newCluster(t)
	const renewed = "db1/node.crt db2/node.crt db1/install db2/install"
	c.wantWritten(Request{Names: []string{"db.example.com", "fd00::9"}}, "names "+renewed)
	c.now = c.now.Add(274 * day)
	c.wantWritten(Request{}, "")
	c.now = c.now.Add(2 * day)
	c.wantWritten(Request{}, renewed)
	c.run(Request{Nodes: []Node{{Host: "db3"}}})
	c.now = c.now.Add(364 * day)
	for _, node := range []string{"db1", "db3"} {
		c.wantValid(node, c.read("ca.crt"), "db.example.com", "fd00::9")
	}

	c.remove("ca.key")
	if report := c.wantWritten(Request{}, ""); len(report.Warnings) != 3 {
		t.Errorf("without ca.key, the warnings about certificates that end are %q", report.Warnings)
	}
}

func TestRun_RenewalKeepsEachName(t *testing.T) {
	c := emptyCluster(t)
	c.run(Request{Nodes: []Node{{Host: "192.0.2.1"}}, Names: []string{"db.example.com", "fd00::9"}})
	c.now = c.now.Add(300 * day)
	c.wantWritten(Request{}, "192.0.2.1/node.crt 192.0.2.1/install")
	c.wantValid("192.0.2.1", c.read("ca.crt"), "db.example.com", "fd00::9")
}

func TestRun_ChangesTheAuthority(t *testing.T) {
	c, next := newCluster(t), newCluster(t)
	c.put("ca.crt", c.read("ca.crt")+next.read("ca.crt"))
	c.wantWritten(Request{}, "")
	c.put("ca.key", next.read("ca.key"))
	c.wantWritten(Request{}, "db1/node.crt db2/node.crt db1/install db2/install")
	c.wantValid("db1", next.read("ca.crt"))
	c.put("ca.crt", next.read("ca.crt"))
	c.wantWritten(Request{}, "")

	c.now = c.now.Add(authorityLife - 10*day)
	c.run(Request{})
	if report := c.wantWritten(Request{}, ""); !strings.Contains(fmt.Sprint(report.Warnings), "the authority ends on") {
		t.Errorf("the warnings are %q", report.Warnings)
	}
}

func TestRun_KeepsEdits(t *testing.T) {
	c := newCluster(t)
	for _, name := range []string{"alerts.yaml", "prometheus.yaml"} {
		c.put(name, c.read(name)+"# mine\n")
	}
	c.wantWritten(Request{}, "")
	report := c.run(Request{Nodes: []Node{{Host: "db3"}}})
	if !strings.HasSuffix(c.read("alerts.yaml"), "# mine\n") ||
		!strings.HasSuffix(c.read("prometheus.yaml"), "# mine\n") ||
		!strings.Contains(c.read("prometheus.yaml.new"), "db3:9090") || len(report.Warnings) != 1 {
		t.Errorf("the run has written %q, with the warnings %q", report.Written, report.Warnings)
	}
	c.put("prometheus.yaml", c.read("prometheus.yaml.new"))
	c.run(Request{Nodes: []Node{{Host: "db4"}}})
	if !strings.Contains(c.read("prometheus.yaml"), "db4:9090") {
		t.Error("a file that has lost its edits is not generated again")
	}
}

// handMade makes an authority and the certificates of two nodes without setup.
const handMade = `
openssl ecparam -name prime256v1 -genkey -noout -out ca.key
openssl req -x509 -key ca.key -days 3650 -subj '/CN=SierraDB CA' -addext keyUsage=critical,keyCertSign -out ca.crt
openssl rand -hex 32 > cluster.secret
for node in db1 db4; do
  mkdir -p $node
  openssl ecparam -name prime256v1 -genkey -noout -out $node/node.key
  openssl req -x509 -key $node/node.key -CA ca.crt -CAkey ca.key -days 365 -subj /CN=$node \
    -addext basicConstraints=critical,CA:FALSE -addext subjectAltName=DNS:$node,DNS:balancer -out $node/node.crt
done`

func TestRun_RenewsCertificatesOfOpenSSL(t *testing.T) {
	c := emptyCluster(t)
	c.put("node.toml", "cluster.join = \"db1,db4\"\ntls.cert = \"/etc/sierradb/node.crt\"\n")
	if !strings.HasPrefix(c.bash("openssl version", "openssl"), "OpenSSL 3") {
		testenv.Missing(t, "this test needs OpenSSL 3")
	}
	c.bash(handMade)
	c.wantRefusal(Request{}, `dir is "", but must be an absolute path`)
	c.wantWritten(Request{Settings: []Setting{{"dir", `"/var/lib/sierradb"`}}},
		"node.toml db1/install db4/install admin.sh alerts.yaml dashboard.json prometheus.yaml")
	c.now = c.now.Add(300 * day)
	c.wantWritten(Request{}, "db1/node.crt db4/node.crt db1/install db4/install")
	c.wantValid("db4", c.read("ca.crt"), "balancer")
	c.bash("openssl verify -x509_strict -no_check_time -purpose sslserver -CAfile ca.crt db4/node.crt")
}

// TestScripts_Quote reads back a setting in which a shell would find commands, and a secret that is no text.
func TestScripts_Quote(t *testing.T) {
	const odd = "/a b/'\"$(touch x)`touch x`\\\nEND_OF_FILE\n;*"
	c := emptyCluster(t)
	c.dir += " $(touch x)'"
	c.put("cluster.secret", "\xff\x00"+odd)
	literal := fmt.Sprintf("%q", odd)
	c.run(Request{Nodes: []Node{{Host: "fd00::1"}}, Settings: []Setting{
		{"backup.to", literal}, {"network.client_address", `":9191"`},
	}})
	got := c.bash(`. ./admin.sh; printf %s "$nodes" "$archive" "$addresses"`)
	if want := "fd00::1" + odd + "[fd00::1]:9191"; got != want {
		t.Errorf("admin.sh has %q, want %q", got, want)
	}
	got = c.bash(`eval "$(sed '$d' fd00::1/install)"; stage=stage; mkdir -p stage/{etc,own}; unpack_all; printf %s "$dir"`)
	files := c.files()
	_, hasRun := files["x"]
	if hasRun || got != machineDisk+"/1" || files["stage/etc/cluster.secret"] != c.read("cluster.secret") {
		t.Errorf("install has the directory %q and the secret %q", got, files["stage/etc/cluster.secret"])
	}
	for name, content := range files {
		if content == c.read("ca.key") && name != "ca.key" {
			t.Errorf("%s has the key of the authority", name)
		}
	}
}

func TestWithSetting(t *testing.T) {
	f := func(text, key, want string) {
		t.Helper()
		if got := string(withSetting([]byte(text), Setting{key, "X"})); got != want {
			t.Errorf("%s in %q gives %q, want %q", key, text, got, want)
		}
	}
	f("", "dir", "dir = X\n")
	f("a.b = 1", "a.c", "a.b = 1\na.c = X\n")
	f("# a.b = 0\na . b = 1 # why\n", "a.b", "# a.b = 0\na . b = X # why\n")
	f("a.b = true\n", "a.b", "a.b = X\n")
	f("a.b = 0.5\n", "a.b", "a.b = X\n")
	f("[a]\nb = '''\nx'''\nc = 2\n", "a.b", "[a]\nb = X\nc = 2\n")
	f("a = {c = 1, b = \"x\"}\n", "a.b", "a = {c = 1, b = X}\n")
	f("[z]\n[a] # why\nc = 2\n[y]\n", "a.b", "[z]\n[a] # why\nb = X\nc = 2\n[y]\n")
	f("[a]", "a.b", "[a]\nb = X\n")
	f("b = 1\n[z]\ndir = 2\n[y]\n", "dir", "b = 1\ndir = X\n[z]\ndir = 2\n[y]\n")
}

// TestDropIn_Archive wants that no mount of an archive is needed for a start.
func TestDropIn_Archive(t *testing.T) {
	if runtime.GOOS == "windows" {
		testenv.Missing(t, "this test needs sh")
	}
	for target, mayWrite := range map[string]bool{"/mnt/backup/sierradb": true, "s3://events/production": false} {
		c := newCluster(t)
		c.run(Request{Settings: []Setting{{"backup.to", fmt.Sprintf("%q", target)}}})
		functions, _, _ := strings.Cut(c.files()["db1/install"], "\n{ main ")
		sh := exec.Command("sh")
		sh.Stdin = strings.NewReader(functions + "\nwrite_drop_in\n")
		dropIn, err := sh.Output()
		c.must(err)
		if strings.Contains(string(dropIn), target) || strings.Contains(string(dropIn), "ProtectSystem=full") != mayWrite {
			t.Errorf("for %s, the drop-in is\n%s", target, dropIn)
		}
	}
}
