package cluster

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"sierradb/cmd/sierradb/internal/setup"
)

// A machine is what the operation look has found, with the changes of this run to its plan and its directory.
type machine struct {
	host      string
	isRunning bool   // as systemd says, which includes a start and a stop
	lacksDisk bool   // its unit asserts a mount that is missing
	dir       string // of the server, or "" before the first push
	settings  string // the node.toml that it has got
	users     string
	revisions setup.Revisions
	plan      plan

	files   setup.Checksums // of those that it has, by their names without a folder, but without its settings
	release string          // of the installed program, or ""

	stores, locked, used []string // the directories that have a database, the mark superseded, or anything
}

func (m *machine) hasStore() bool { return slices.Contains(m.stores, m.dir) }
func (m *machine) isLocked() bool { return slices.Contains(m.locked, m.dir) }

func (o *Operator) machinesWith(holds func(*machine) bool) []*machine {
	return slices.DeleteFunc(slices.Clone(o.machines), func(m *machine) bool { return !holds(m) })
}

func hostsOf(machines []*machine) string {
	var hosts []string
	for _, m := range machines {
		hosts = append(hosts, m.host)
	}
	return strings.Join(hosts, ", ")
}

// call runs an operation, which the machine refuses if its plan has changed since this run has seen or written it.
func (o *Operator) call(m *machine, input []byte, operation string, args ...string) (string, error) {
	output, err := o.Run(m.host, operation, m.plan.token(), args, input)
	if err != nil {
		if operation == "tool" || operation == "service" {
			operation = args[0]
		}
		return output, fmt.Errorf("%s: %s %w", m.host, operation, err)
	}
	return output, nil
}

// do is call without input and output.
func (o *Operator) do(m *machine, operation string, args ...string) error {
	_, err := o.call(m, nil, operation, args...)
	return err
}

// doAll runs an operation on one machine after the other, up to the first error.
func (o *Operator) doAll(machines []*machine, operation string, args ...string) error {
	for _, m := range machines {
		if err := o.do(m, operation, args...); err != nil {
			return err
		}
	}
	return nil
}

// look runs the operation look or peek.
func (o *Operator) look(host, operation string, paths ...string) (*machine, error) {
	m := &machine{host: host, files: make(setup.Checksums)}
	output, err := o.call(m, nil, operation, paths...)
	if err != nil {
		return nil, err
	}
	lines := make(map[string][]string)
	for line := range strings.SplitSeq(output, "\n") {
		key, value, _ := strings.Cut(line, " ")
		lines[key] = append(lines[key], value)
	}
	file := func(name string) string {
		content, _ := base64.StdEncoding.DecodeString(strings.Join(lines[name], ""))
		return string(content)
	}
	m.isRunning = !slices.Contains([]string{"inactive", "failed", "unknown"}, strings.Join(lines["state"], ""))
	m.lacksDisk = len(lines["unmounted"]) > 0
	m.dir = strings.Join(lines["dir"], "")
	m.stores, m.locked, m.used = lines["store"], lines["locked"], lines["used"]
	m.settings = file("sierradb.toml")
	m.users = file("users")
	m.revisions = setup.ParseRevisions(file("revisions"))
	m.release, _, _ = strings.Cut(strings.TrimPrefix(strings.Join(lines["program"], ""), "sierradb "), " ")
	for _, line := range lines["checksum"] {
		checksum, name, _ := strings.Cut(line, " ")
		m.files[name] = checksum
	}
	m.files[setup.ProgramFile] = m.files["sierradb"]
	if text := file("restore"); text != "" {
		_, fields, _ := strings.Cut(text, "\n{")
		if err := json.Unmarshal([]byte("{"+fields), &m.plan); err != nil {
			return nil, fmt.Errorf("%s: /etc/sierradb/.installed/restore can't be read: %w", host, err)
		}
	}
	return m, nil
}
