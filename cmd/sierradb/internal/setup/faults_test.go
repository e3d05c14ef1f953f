package setup

import (
	"fmt"
	"strings"
	"testing"

	"sierradb/internal/testkit/testenv"
)

// wantFault wants that a change is refused, but that a directory which has lived with it only gets warnings.
func (c *cluster) wantFault(says string) {
	c.t.Helper()
	c.wantRefusal(Request{}, says)
	c.remove(checkedFile)
	for range 2 {
		if report := c.run(Request{}); !strings.Contains(fmt.Sprint(report.Warnings), says) {
			c.t.Errorf("the warnings are %q, want %q", report.Warnings, says)
		}
	}
}

func TestRun_KeysThatAreReadDifferently(t *testing.T) {
	for _, line := range []string{`A=b # since March`, `A=b$c`, `A=b\c`, `A = b`, `A="$b"`, `A=b;c`, `A=~b`, `; a`} {
		c := newCluster(t)
		c.put("archive.env", "# keys\n"+line+"\n")
		c.wantFault("archive.env:2: systemd and bash read this line differently")
	}
	c := newCluster(t)
	c.put("archive.env", "A=b/+=#c\r\n B='$b \\ \"#' \nC=\"it's\"\nD=\n")
	if report := c.run(Request{}); len(report.Warnings) > 0 {
		t.Errorf("the warnings are %q", report.Warnings)
	}
}

func TestRun_LostSecrets(t *testing.T) {
	c := newCluster(t)
	c.run(Request{Settings: []Setting{{"backup.to", `"s3://events"`}}})
	c.remove("archive.env")
	c.wantFault("archive.env is missing")
	c.remove("admin.password")
	report := c.wantWritten(Request{}, "")
	if !strings.Contains(fmt.Sprint(report.Warnings), "admin.password is missing") {
		t.Errorf("the warnings are %q", report.Warnings)
	}
}

func TestRun_NamesThatJavaRefuses(t *testing.T) {
	c := newCluster(t)
	c.wantRefusal(Request{Nodes: []Node{{Host: "db_3"}}}, "clients in Java refuse the name db_3")
	c.wantRefusal(Request{Names: []string{"db-.example.com"}}, "clients in Java refuse")
	c.bash("cp -r db2 db_3")
	if report := c.run(Request{Nodes: []Node{{Host: "db_3"}}}); !strings.Contains(fmt.Sprint(report.Warnings), "Java") {
		t.Errorf("the warnings are %q", report.Warnings)
	}
}

// company makes a root, an intermediate authority, and a certificate for db1.
const company = `issue() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1000 -subj /CN=$1 -keyout ../$1.key \
    -out ../$1.crt "${@:2}"
}
issue root
issue issuing -CA ../root.crt -CAkey ../root.key
issue node -CA ../issuing.crt -CAkey ../issuing.key -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:db1
`

func TestRun_Chains(t *testing.T) {
	f := func(commands string) *cluster {
		c := emptyCluster(t)
		c.run(Request{Nodes: []Node{{Host: "db1"}}})
		if !strings.HasPrefix(c.bash("openssl version", "openssl"), "OpenSSL 3") {
			testenv.Missing(t, "this test needs OpenSSL 3")
		}
		c.bash(company + commands)
		c.now = c.now.Add(day)
		return c
	}
	const says, own = "clients that trust ca.crt would refuse", "cp ../root.crt ca.crt; rm ca.key; cp ../node.key db1; "
	f("cp ../root.crt ca.crt; rm ca.key").wantFault(says)
	f(own + "cp ../node.crt db1").wantFault(says)
	if report := f(own + "cat ../node.crt ../issuing.crt > db1/node.crt").run(Request{}); len(report.Warnings) > 0 {
		t.Errorf("with a whole chain, the warnings are %q", report.Warnings)
	}

	c := f("cp ../issuing.crt ca.crt; cp ../issuing.key ca.key; rm db1/node.crt")
	c.wantFault(says)
	c.now = c.now.Add(400 * day)
	c.wantWritten(Request{}, "db1/node.crt db1/install")
	c.bash("openssl verify -no_check_time -CAfile ../root.crt -untrusted db1/node.crt db1/node.crt")
}

func TestRun_GitGetsNoSecret(t *testing.T) {
	c := newCluster(t)
	c.run(Request{Program: []byte("a program")})
	got := c.bash("git init --quiet 2> /dev/null && git ls-files --others --exclude-per-directory=.gitignore", "git")
	const want = ".generated .gitignore admin.sh alerts.yaml ca.crt dashboard.json db1/node.crt db2/node.crt node.toml " +
		"prometheus.yaml users"
	if strings.Join(strings.Fields(got), " ") != want {
		t.Errorf("git gets\n%s", got)
	}
}
