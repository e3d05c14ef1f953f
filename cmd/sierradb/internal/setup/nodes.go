package setup

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core/placement"
)

// A Node is a machine that a command line names.
type Node struct {
	Host    string
	Zone    string
	HasZone bool // with an empty Zone, the node loses its zone
}

// ParseNode reads HOST or HOST=ZONE.
func ParseNode(arg string) (Node, error) {
	typed, zone, hasZone := strings.Cut(arg, "=")
	host, err := ParseHost(typed)
	if err != nil {
		return Node{}, err
	}
	return Node{host, zone, hasZone}, checkZone(zone)
}

func checkZone(zone string) error {
	if placement.IsZone(zone) {
		return nil
	}
	return fmt.Errorf("%q is no zone: expected up to 63 letters, digits and ._-", cmdline.Clip(zone))
}

// hostName matches nothing that a shell, ssh or a path gives a meaning to.
var hostName = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,62}(\.[a-z0-9][a-z0-9_-]{0,62})*$`)

// ParseHost returns a host name or an IP address in its usual spelling.
func ParseHost(typed string) (string, error) {
	host := strings.ToLower(cmdline.WithoutQuotes(typed))
	if ip, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil && ip.Zone() == "" {
		return ip.Unmap().String(), nil
	}
	if !hostName.MatchString(host) || len(host) > 253 {
		return "", fmt.Errorf("%q is no host: expected a name such as db1 or an IP address, without a user or a port",
			cmdline.Clip(typed))
	}
	return host, nil
}

const (
	defaultClusterPort = 7100
	defaultClientPort  = "9090"
	defaultBuckets     = "4"
	defaultFactor      = "3"
	defaultInterval    = "5s"
	defaultPartitions  = "32"
)

// hostsOf returns the hosts in a value of cluster.join.
func hostsOf(join string) (hosts []string, err error) {
	if join == "" {
		return nil, nil
	}
	addresses, err := client.ParseAddresses(join, defaultClusterPort)
	if err != nil {
		return nil, err
	}
	for _, address := range addresses {
		typed, _, _ := net.SplitHostPort(address)
		host, err := ParseHost(typed)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts, nil
}

// addNodes fills r.nodes, and returns the value of cluster.join that has them all.
func (r *run) addNodes(hosts []string) (join string, err error) {
	join = r.settings[joinKey]
	if r.nodes, err = hostsOf(join); err != nil {
		return "", fmt.Errorf("%s: %s: %w", r.path(settingsFile), joinKey, err)
	}
	port := portOf(r.settings["network.cluster_address"], fmt.Sprint(defaultClusterPort))
	for _, host := range hosts {
		if !slices.Contains(r.nodes, host) {
			r.nodes = append(r.nodes, host)
			address := strings.TrimSuffix(net.JoinHostPort(host, port), fmt.Sprint(":", defaultClusterPort))
			join = strings.TrimPrefix(join+","+address, ",")
		}
	}
	if len(r.nodes) == 0 {
		return "", fmt.Errorf("%s has no nodes yet: name the machines after the directory, such as db1 db2 db3", r.root)
	}
	for _, host := range r.nodes {
		if info, err := os.Stat(r.path(host)); err == nil && !info.IsDir() || ownNames.MatchString(host) {
			return "", fmt.Errorf("the node %s has the name of a file of the directory: use another name of that machine", host)
		}
	}
	return join, nil
}

// ownNames matches the files that a directory has or may get.
var ownNames = regexp.MustCompile(
	`^(users|names|program|ca\.key|(admin|ssh|ssh-0\.9\.0)\.sh|.*\.(crt|env|json|password|secret|toml|yaml))$`)

// portOf returns the port of a host:port or a multiaddr.
func portOf(address, otherwise string) string {
	port := address[strings.LastIndexAny(address, ":/")+1:]
	if port == "" || port == "0" {
		return otherwise
	}
	return port
}

const zoneFile = "zone"

func (r *run) updateZones() error {
	zones := make(map[string]string)
	for _, node := range r.Nodes {
		if node.HasZone {
			zones[node.Host] = node.Zone
		}
	}
	for _, host := range r.nodes {
		name := path.Join(host, zoneFile)
		if zone, isGiven := zones[host]; isGiven {
			r.write(name, []byte(zone+"\n"))
		}
		if err := checkZone(strings.TrimSpace(r.text(name))); err != nil {
			return fmt.Errorf("%s: %w", r.path(name), err)
		}
	}
	return nil
}
