package setup

import (
	"bytes"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2/unstable"
)

// A Setting is a key of the server with a value in the syntax of TOML.
type Setting struct{ Key, Literal string }

const (
	settingsFile = "node.toml"
	joinKey      = "cluster.join"

	machineFolder = "/etc/sierradb"
	machineDisk   = "/var/lib/sierradb"
)

// firstSettings has dir below the disk, so that a restore finds room beside it.
const firstSettings = `# The settings of all nodes. cluster.join is the list of the machines.
dir = "` + machineDisk + `/1"
bucket.count = 32
partition.count = 64
network.client_address = ":9090"
network.cluster_address = ":7100"
cluster.join = ""
cluster.secret_file = "` + machineFolder + "/" + secretFile + `"
auth.users = "` + machineFolder + "/" + usersFile + `"
tls.cert = "` + machineFolder + "/" + nodeCertificate + `"
tls.key = "` + machineFolder + "/" + nodeKey + `"
`

func (r *run) updateSettings() error {
	text := []byte(firstSettings)
	if r.has(settingsFile) {
		text = []byte(r.text(settingsFile))
	}
	original := text
	for _, s := range r.Settings {
		text = withSetting(text, s)
	}
	var hosts []string
	for _, node := range r.Nodes {
		hosts = append(hosts, node.Host)
	}
	if err := r.loadSettings(text); err != nil {
		return err
	}
	join, err := r.addNodes(hosts)
	if err != nil {
		return err
	}
	if join != r.settings[joinKey] {
		text = withSetting(text, Setting{joinKey, strconv.Quote(join)})
		if err := r.loadSettings(text); err != nil {
			return err
		}
	}
	if !bytes.Equal(text, original) {
		if factor, _ := strconv.Atoi(r.settings["replication.factor"]); factor > len(r.nodes) {
			r.warnf("replication.factor is %d, but there are only as many replicas as nodes: %d", factor, len(r.nodes))
		}
		r.write(settingsFile, text)
	}
	return nil
}

// plainPath matches the paths that a unit of systemd takes as they are.
var plainPath = regexp.MustCompile(`^(/[\w.-]+)+$`)

func (r *run) loadSettings(text []byte) (err error) {
	name := r.path(settingsFile)
	if r.settings, err = r.ReadSettings(name, text); err != nil {
		return err
	}
	if dir := r.settings["dir"]; !plainPath.MatchString(dir) {
		return fmt.Errorf("%s: dir is %q, but must be an absolute path of letters, digits and ._-, such as %s/1",
			name, dir, machineDisk)
	}
	if to := r.settings["backup.to"]; to != "" && !path.IsAbs(to) && !strings.Contains(to, "://") {
		return fmt.Errorf("%s: backup.to is %q, but must be s3://BUCKET/PREFIX or an absolute path", name, to)
	}
	if count := r.settings["node.count"]; count != "" && count != "1" {
		return fmt.Errorf("%s: all nodes share this file, so leave out node.count: create-cluster founds the cluster", name)
	}
	return nil
}

// A namedFile is a file in machineFolder that a setting names.
type namedFile struct{ Key, Name string }

func (r *run) namedFiles() (files []namedFile) {
	for _, key := range slices.Sorted(maps.Keys(r.settings)) {
		if folder, name := path.Split(r.settings[key]); folder == machineFolder+"/" && name != "" {
			files = append(files, namedFile{key, name})
		}
	}
	return files
}

func (r *run) isNamedBySettings(name string) bool {
	return slices.ContainsFunc(r.namedFiles(), func(f namedFile) bool { return f.Name == name })
}

// withSetting changes or adds one value of a TOML text, and keeps the comments and the order.
func withSetting(text []byte, s Setting) []byte {
	at, found := findValue(text, s.Key)
	if found {
		return slices.Concat(text[:at.start], []byte(s.Literal), text[at.end:])
	}
	line := strings.TrimPrefix(s.Key, at.table) + " = " + s.Literal + "\n"
	if at.start > 0 && text[at.start-1] != '\n' {
		line = "\n" + line
	}
	return slices.Concat(text[:at.start], []byte(line), text[at.start:])
}

// A span is where a value stands, or where its line can be added.
type span struct {
	start, end int
	table      string // with its dot, if the line would stand below a header
}

// findValue leaves the errors of a text to whoever reads the result.
func findValue(text []byte, key string) (at span, found bool) {
	at.start = len(text)
	var parser unstable.Parser
	parser.Reset(text)
	table := ""
	for parser.NextExpression() {
		e := parser.Expression()
		switch e.Kind {
		case unstable.KeyValue:
			if value, found := findInPair(table, e, key); found {
				return value, true
			}
		case unstable.Table:
			name, offset := keyOf(e)
			table = name + "."
			if strings.HasPrefix(key, table) {
				line, _, _ := bytes.Cut(text[offset:], []byte("\n"))
				at = span{start: min(offset+len(line)+1, len(text)), table: table}
			} else if at.table == "" {
				at.start = min(at.start, bytes.LastIndexByte(text[:offset], '\n')+1)
			}
		}
	}
	return at, false
}

func findInPair(table string, pair *unstable.Node, key string) (span, bool) {
	name, _ := keyOf(pair)
	value := pair.Value()
	if value.Kind == unstable.InlineTable {
		for it := value.Children(); it.Next(); {
			if it.Node().Kind != unstable.KeyValue {
				continue
			}
			if at, found := findInPair(table+name+".", it.Node(), key); found {
				return at, true
			}
		}
	}
	start := int(value.Raw.Offset)
	return span{start: start, end: start + int(value.Raw.Length)}, table+name == key && value.Raw.Length > 0
}

// keyOf returns the dotted key of a pair or a header, and where it begins.
func keyOf(n *unstable.Node) (name string, offset int) {
	var parts []string
	for it := n.Key(); it.Next(); {
		if parts == nil {
			offset = int(it.Node().Raw.Offset)
		}
		parts = append(parts, string(it.Node().Data))
	}
	return strings.Join(parts, "."), offset
}
