package setup

import (
	"bytes"
	_ "embed"
	"encoding/base64"
	"fmt"
	"net"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/template"
	"time"

	"sierradb/deploy"
	"sierradb/internal/base/shell"
)

var (
	//go:embed scripts/admin.sh
	adminTemplate string
	//go:embed scripts/install
	installScript string
	//go:embed scripts/node.tmpl
	nodeTemplate string
	//go:embed scripts/sierradb-run
	runScript string
)

// base64Lines carries any bytes through a here-document, whose end no such line can imitate.
func base64Lines(content []byte) string {
	var lines strings.Builder
	for piece := range slices.Chunk(content, 57) {
		fmt.Fprintln(&lines, base64.StdEncoding.EncodeToString(piece))
	}
	return lines.String()
}

func render(text string, values any) ([]byte, error) {
	t, err := template.New("").Funcs(template.FuncMap{"quote": shell.Quote, "base64": base64Lines}).Parse(text)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	err = t.Execute(&out, values)
	return out.Bytes(), err
}

func (r *run) writeScripts() error {
	var addresses, targets []string
	for _, host := range r.nodes {
		if err := r.writeInstall(host); err != nil {
			return err
		}
		address := net.JoinHostPort(host, r.clientPort())
		addresses = append(addresses, address)
		targets = append(targets, strconv.Quote(address))
	}
	if err := r.writeAdmin(addresses); err != nil {
		return err
	}
	list := "targets: [" + strings.Join(targets, ", ") + "]"
	r.offer(map[string]string{
		"prometheus.yaml": targetList.ReplaceAllLiteralString(deploy.Prometheus, list),
		"alerts.yaml":     deploy.Alerts,
		"dashboard.json":  deploy.Dashboard,
	})
	return nil
}

var targetList = regexp.MustCompile(`targets: \[.*\]`)

func (r *run) clientPort() string {
	return portOf(r.settings["network.client_address"], defaultClientPort)
}

var anyAddressLine = regexp.MustCompile(`(?m)^any_address='(.*)'`)

// earlierPorts returns the other client ports that admin.sh has had, at which nodes may still listen.
func (r *run) earlierPorts() (ports []string) {
	line := anyAddressLine.FindStringSubmatch(r.text("admin.sh"))
	if line == nil {
		return nil
	}
	for _, address := range strings.Fields(line[1]) {
		if port := portOf(address, defaultClientPort); port != r.clientPort() && !slices.Contains(ports, port) {
			ports = append(ports, port)
		}
	}
	return ports
}

func (r *run) writeAdmin(addresses []string) error {
	anyAddress := slices.Clone(addresses)
	for _, port := range r.earlierPorts() {
		for _, host := range r.nodes {
			anyAddress = append(anyAddress, net.JoinHostPort(host, port))
		}
	}
	settings := r.cluster().Settings
	interval, err := time.ParseDuration(settings["backup.interval_ms"])
	if err != nil {
		return err
	}
	script, err := render(adminTemplate, map[string]string{
		"Interval":   fmt.Sprint(interval.Milliseconds()),
		"AnyAddress": strings.Join(anyAddress, " "),
		"Buckets":    settings["bucket.count"],
		"Partitions": settings["partition.count"],
		"Nodes":      strings.Join(r.nodes, " "),
		"Addresses":  strings.Join(addresses, " "),
		"Dir":        r.settings["dir"],
		"Archive":    r.settings["backup.to"],
	})
	if err != nil {
		return err
	}
	r.write("admin.sh", script)
	return nil
}

// A packedFile is part of a script install. Its folder says what the script does with it: "etc" goes to machineFolder,
// and "own" has places of its own.
type packedFile struct {
	Name    string
	Content []byte
}

// sourceOf returns where the directory has a file for a node, or would have it.
func (r *run) sourceOf(host string, f namedFile) string {
	if own := path.Join(host, f.Name); r.has(own) {
		return own
	}
	return f.Name
}

func (r *run) writeInstall(host string) error {
	files := []packedFile{
		{"own/sierradb.toml", []byte(r.text(settingsFile))},
		{"own/sierradb.service", []byte(deploy.Unit)},
		{"own/sierradb-run", []byte(runScript)},
		{"own/revisions", []byte(r.revisions.String())},
	}
	if r.has(keysFile) {
		files = append(files, packedFile{"etc/" + keysFile, []byte(r.text(keysFile))})
	}
	if name := path.Join(host, zoneFile); r.has(name) {
		zone := strings.TrimSpace(r.text(name))
		files = append(files, packedFile{"etc/zone.env", []byte("SIERRA_NODE_ZONE=" + zone + "\n")})
	}
	var checked []namedFile
	for _, f := range r.namedFiles() {
		if f.Name == authorityKey {
			return fmt.Errorf("%s: %s names %s, which no node may have", r.path(settingsFile), f.Key, authorityKey)
		}
		if source := r.sourceOf(host, f); r.has(source) { // else the operator puts it on the machine
			r.protect(source)
			files = append(files, packedFile{"etc/" + f.Name, r.read(source)})
			checked = append(checked, namedFile{f.Key, "etc/" + f.Name})
		}
	}
	part, err := render(nodeTemplate, map[string]any{
		"Node": host, "Dir": r.settings["dir"], "Archive": r.settings["backup.to"], "Files": files, "Checked": checked,
	})
	if err != nil {
		return err
	}
	name := path.Join(host, "install")
	r.write(name, bytes.Replace([]byte(installScript), []byte("# The part of one node comes here.\n"), part, 1))
	r.protect(name)
	return nil
}
