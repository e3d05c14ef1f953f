package cli

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"sierradb/core/placement"
)

// node.zone is the name of a zone, or a list such as 0=a,1=b,2=c, with which all nodes can share one configuration.

// These variables set node.zone in the pods of deploy/kubernetes.yaml, from a label and from a ConfigMap. They lack
// envPrefix for the same reason as joinVariable.
const (
	zoneVariable  = "SIERRA_NODE_ZONE"
	zonesVariable = "SIERRA_NODE_ZONES"
)

// zoneEntries returns the settings of those variables. Kubernetes sets an empty one if a pod lacks the label.
func zoneEntries(environ []string, k *key) (entries []entry) {
	for _, v := range environ {
		name, value, _ := strings.Cut(v, "=")
		if (name == zoneVariable || name == zonesVariable) && value != "" {
			entries = append(entries, entry{k, rawText(value), origin{source: byEnv, name: name}})
		}
	}
	return entries
}

// parseZones returns the zones of a list by node index, or nil for the name of a single zone.
func parseZones(s string) (map[int]string, error) {
	if placement.IsZone(s) {
		return nil, nil
	}
	if !strings.Contains(s, "=") {
		return nil, errWrongType
	}
	zones := make(map[int]string)
	for item := range strings.SplitSeq(s, ",") {
		number, name, _ := strings.Cut(item, "=")
		index, err := strconv.Atoi(strings.TrimSpace(number))
		name = strings.TrimSpace(name)
		if err != nil || index < 0 || name == "" || !placement.IsZone(name) {
			return nil, errWrongType
		}
		if zones[index] != "" {
			return nil, fmt.Errorf("it names node %d twice", index)
		}
		zones[index] = name
	}
	return zones, nil
}

// ownZone returns the zone of this node.
func (c *config) ownZone() (string, error) {
	zones, err := parseZones(c.Node.Zone)
	switch {
	case err != nil || zones == nil:
		return c.Node.Zone, err
	case c.joins():
		return "", errors.New("node.zone lists zones by node.index, but a node that joins has no index yet: " +
			"name only its own zone")
	case zones[c.Node.Index] == "":
		return "", fmt.Errorf("node.zone lists no zone for node.index %d: add %[1]d=ZONE to the list", c.Node.Index)
	}
	return zones[c.Node.Index], nil
}
