package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/pflag"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/setup"
)

const setupAbout = `Write the directory from which you install and run a cluster. The directory gets
a certificate authority, the cluster's secret, three users, the settings of all
nodes, and a script for each machine. Run setup again to add nodes, to change
settings or to renew certificates. It never replaces a secret or a key, and it
logs in to no machine: 'sierradb cluster' does that.

Usage:
  sierradb setup DIR [NODE[=ZONE]...] [flags]
`

const setupNotes = `
Examples:
  sierradb setup production db1 db2 db3              a new cluster
  sierradb setup production db4                      add a node
  sierradb setup production --set limits.memory=8GiB

NODE is the host name or IP address by which you, the clients and the other
nodes reach a machine. setup lists the nodes in node.toml, as cluster.join.

setup writes these files only once, so you can edit them:
  node.toml        the settings of all nodes
  archive.env      the keys for an archive in S3
  users            admin, app and monitor, each with a file NAME.password
  cluster.secret   authenticates and encrypts the traffic between the nodes
  ca.crt, ca.key   the authority; without ca.key, no certificate is touched
  NODE/node.key    the key of a node; delete it to get a new one

Each run derives these files from those above:
  NODE/node.crt    valid for a year, and renewed within its last 90 days
  NODE/install     installs the node; it has the files that node.toml names in
                   /etc/sierradb, from NODE/ or from DIR
  admin.sh         logs the tools and redis-cli in as the admin
  .revisions       the history by which the nodes refuse an outdated copy of DIR
  prometheus.yaml, alerts.yaml, dashboard.json

If you edit one of the three files for monitoring, setup keeps your version, and
writes any newer one beside it, with the suffix .new.
docs/operating/production.md shows a first installation.

setup refuses three mistakes: a certificate that ca.crt does not trust, a line
of archive.env that systemd and bash would read differently, and a host name
that Java refuses for TLS, such as db_1. If the faulty file or name was already
there at the last run, setup only warns.

To change the certificate authority without a restart, take three steps in DIR:
  1. Trust both authorities. Any host name will do for db1. Afterwards, give
     ca.crt to all clients and to Prometheus.
       sierradb setup ../new-ca db1 && cat ../new-ca/ca.crt >> ca.crt
  2. Give each node a certificate of the new authority.
       cp ../new-ca/ca.key ca.key && sierradb cluster push
  3. Drop the old authority. Afterwards, give ca.crt to the clients again, and
     delete ../new-ca.
       cp ../new-ca/ca.crt ca.crt && sierradb cluster status --wait 1m

To use the certificates of another authority, such as your company's:
  1. Append its root certificate to ca.crt, and give that file to all clients
     and to Prometheus.
  2. Move ca.key out of DIR. From then on, 'sierradb cluster push' renews no
     certificate, and only warns before one expires.
  3. Replace NODE/node.crt and NODE/node.key of each node. Append any
     intermediate certificates to node.crt.
  4. Check each certificate. From 3.13 on, Python refuses some that the other
     clients accept, such as one whose authority lacks the extension keyUsage.
       openssl verify -x509_strict -CAfile ca.crt \
         -untrusted db1/node.crt db1/node.crt
  5. Run 'sierradb cluster push', which installs them without a restart.
  6. Remove the old root certificate from ca.crt, and check with 'sierradb
     cluster status --wait 1m'. Then give ca.crt to the clients again.

To change the cluster's secret without downtime:
  1. Rename cluster.secret to old.secret, and make a new secret with 'sierradb
     password cluster.secret'.
  2. Set cluster.old_secret_file = "/etc/sierradb/old.secret" in node.toml, and
     run 'sierradb cluster push && sierradb cluster roll'.
  3. Remove that setting, and run both commands again.
`

// setupCall is the command line of "sierradb setup".
type setupCall struct {
	invocation // for --set and --help
	names      []string
}

func (c *setupCall) flags() *pflag.FlagSet {
	fs := cmdline.NewFlagSet("sierradb setup")
	fs.Var(setFlag{&c.invocation}, "set", "write a setting to node.toml; may be repeated")
	fs.StringSliceVar(&c.names, "name", nil,
		"add a `HOST` to all certificates, such as that of a load balancer; may be repeated")
	fs.BoolVarP(&c.help, "help", "h", false, "print this help and exit")
	return fs
}

// runSetup is the subcommand "setup".
func runSetup(args []string, stdout, stderr io.Writer) int {
	c := new(setupCall)
	fs := c.flags()
	err := cmdline.ParseFlags(fs, args)
	if err == nil && c.help {
		fmt.Fprint(stdout, setupAbout, "\nFlags:\n", cmdline.FlagHelp(fs), setupNotes)
		return cmdline.ExitOK
	}
	var request setup.Request
	if err == nil {
		request, err = c.request(fs.Args())
	}
	if err != nil {
		return cmdline.BadUsage(stderr, "sierradb setup", err.Error())
	}
	report, err := setup.Run(request)
	for _, warning := range report.Warnings {
		fmt.Fprintln(stderr, "sierradb setup: warning:", warning)
	}
	if err != nil {
		fmt.Fprintln(stderr, "sierradb setup:", cmdline.HideKeys(err.Error()))
		return cmdline.ExitError
	}
	if len(report.Written) > 0 {
		fmt.Fprintln(stdout, "nodes:", strings.Join(report.Nodes, " "))
		fmt.Fprintln(stdout, "written:", strings.Join(report.Written, " "))
	}
	return cmdline.ExitOK
}

func (c *setupCall) request(args []string) (r setup.Request, err error) {
	r = setup.Request{Now: time.Now(), ReadSettings: readSettings}
	if len(args) == 0 || args[0] == "" {
		return r, errors.New("DIR is expected")
	}
	if r.Dir, err = cmdline.MeantPath(args[0]); err != nil {
		return r, err
	}
	for _, arg := range args[1:] {
		if name, _, hasValue := strings.Cut(arg, "="); hasValue && keyNamed(name) != nil {
			return r, fmt.Errorf("%s is a setting, and no node: write --set before it", name)
		}
		for _, word := range strings.FieldsFunc(arg, func(r rune) bool { return r == ',' }) {
			node, err := setup.ParseNode(word)
			if err != nil {
				return r, err
			}
			r.Nodes = append(r.Nodes, node)
		}
	}
	if _, err := os.Stat(r.Dir); err != nil && len(r.Nodes) > 0 && looksLike(args[0], r.Nodes[0].Host) {
		return r, fmt.Errorf("%s looks like a node: name the directory first, or write ./%[1]s if that is one", args[0])
	}
	for _, typed := range c.names {
		name, err := setup.ParseHost(typed)
		if err != nil {
			return r, fmt.Errorf("--name: %w", err)
		}
		r.Names = append(r.Names, name)
	}
	if len(c.problems) > 0 {
		return r, problemsError(c.problems)
	}
	for _, e := range c.entries {
		var parsed config
		if err := e.apply(&parsed); err != nil {
			return r, fmt.Errorf("--set: %w", err)
		}
		r.Settings = append(r.Settings, setup.Setting{Key: e.key.name, Literal: e.key.valueText(&parsed)})
	}
	return r, nil
}

// looksLike reports whether a word differs from the name of a machine only in its numbers, or has a zone.
func looksLike(word, host string) bool {
	withoutDigits := func(s string) string { return strings.Join(strings.FieldsFunc(s, unicode.IsDigit), "") }
	node, err := setup.ParseNode(word)
	return err == nil && (node.HasZone || node.Host != host && withoutDigits(node.Host) == withoutDigits(host))
}

// readSettings is [setup.Request.ReadSettings]. The variables of this process don't count, since the nodes lack them.
func readSettings(name string, text []byte) (map[string]string, error) {
	entries, problems := parseFile(name, text)
	c, wrong := newConfig(entries)
	problems = append(problems, wrong...)
	if len(problems) > 0 {
		return nil, problemsError(sortProblems(problems))
	}
	values := make(map[string]string)
	for _, e := range entries {
		values[e.key.name] = fmt.Sprint(reflect.ValueOf(e.key.field(c)).Elem())
	}
	return values, nil
}

func problemsError(problems []problem) error {
	var all []error
	for _, p := range problems {
		all = append(all, errors.New(p.String()))
	}
	return errors.Join(all...)
}
