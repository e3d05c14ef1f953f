//go:build unix

package cli

import (
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// statefulSet returns the StatefulSet of the manifest, without comments.
func statefulSet(t *testing.T) string {
	t.Helper()
	_, set, _ := strings.Cut(repositoryFile(t, "deploy/kubernetes.yaml"), "kind: StatefulSet\n")
	return regexp.MustCompile(`(?m)^ *#.*\n| #.*`).ReplaceAllString(set, "")
}

// TestKubernetes_Apply wants a manifest that can be applied to a cluster of any size and age.
func TestKubernetes_Apply(t *testing.T) {
	set := statefulSet(t)
	for text, why := range map[string]string{
		"replicas:":     "an apply would undo kubectl scale",
		"rollingUpdate": "a set that was applied with replicas would accept it, and shrink to one pod",
	} {
		if strings.Contains(set, text) {
			t.Errorf("the manifest has %q: %s", text, why)
		}
	}
	for _, text := range []string{
		"  updateStrategy: {type: OnDelete}\n",
		"{name: sierradb-buckets, key: count, optional: true}",
		"- name: " + zoneVariable + "\n",
		"- name: " + zonesVariable + "\n",
		"{name: sierradb-zones, key: zones, optional: true}",
		"whenUnsatisfiable: ScheduleAnyway\n",
		// Kubernetes lets nobody change the rest.
		"  serviceName: sierradb-nodes\n",
		"  podManagementPolicy: Parallel\n",
		"  selector:\n    matchLabels: {app: sierradb}\n  template:",
		"  volumeClaimTemplates:\n    - metadata:\n        name: data\n      spec:\n" +
			"        accessModes: [ReadWriteOnce]\n        resources:\n          requests: {storage: 20Gi}\n",
	} {
		if !strings.Contains(set, text) {
			t.Errorf("the manifest lacks %q", text)
		}
	}
}

// TestKubernetes_Service wants all connections of a client at one node, which keeps its appends in order.
func TestKubernetes_Service(t *testing.T) {
	service, _, _ := strings.Cut(repositoryFile(t, "deploy/kubernetes.yaml"), "\n---\n")
	for _, text := range []string{"  name: sierradb\n", "  sessionAffinity: ClientIP\n", "{timeoutSeconds: 86400}"} {
		if !strings.Contains(service, text) {
			t.Errorf("the Service for clients lacks %q", text)
		}
	}
}

// TestKubernetes_Pods gives the arguments and variables of the manifest to a founder and to a further pod.
func TestKubernetes_Pods(t *testing.T) {
	args := regexp.MustCompile(`--\S+`).FindAllString(statefulSet(t), -1)
	var env []string
	for _, m := range regexp.MustCompile(`{name: (\w+), value: "(.*)"}`).FindAllStringSubmatch(statefulSet(t), -1) {
		env = append(env, m[1]+"="+m[2])
	}
	at(t)
	founder := mustLoad(t, append(env, "SIERRADB_NODE_INDEX=2", "SIERRADB_NODE_REPLACE=2"), args...)
	if o := founder.nodeOptions(); founder.joins() || o.Node != 2 || o.Nodes != 3 || !o.Replaces {
		t.Errorf("pod 2 has %+v", founder.Node)
	}
	if founder.isSet("bucket.count") {
		t.Error("bucket.count is set, so a cluster that has another one would not start")
	}
	for _, address := range []string{founder.Network.ClientAddress, founder.clusterAddresses(true)[0]} {
		if !strings.HasPrefix(address, ":") {
			t.Errorf("%s is not an address for IPv4 and IPv6", address)
		}
	}
	if !founder.trustedNetworks().Trusts(netip.MustParseAddr("10.244.1.7")) || founder.Auth.Users == "" {
		t.Error("the manifest has no certificate, so it must trust the pods, and ask them for a login")
	}
	further := mustLoad(t, append(env, "SIERRADB_NODE_INDEX=3", "SIERRADB_NODE_REPLACE=0"), args...)
	if o := further.nodeOptions(); !further.joins() || o.Node != 0 || o.Replaces || len(further.Warnings) > 0 {
		t.Errorf("pod 3 has %+v, warnings %q", further.Node, further.Warnings)
	}
}

// TestKubernetes_Releases wants a template that suits the images of releases, which refuse unknown settings.
func TestKubernetes_Releases(t *testing.T) {
	known := []string{"SIERRADB_NODE_INDEX", "SIERRADB_BUCKET_COUNT", "SIERRADB_NODE_REPLACE"}
	for _, name := range regexp.MustCompile(envPrefix+`\w+|--set`).FindAllString(statefulSet(t), -1) {
		if !slices.Contains(known, name) {
			t.Errorf("the manifest has %s, which a release may refuse", name)
		}
	}
}

func TestKubernetes_Update(t *testing.T) {
	fake, err := filepath.Abs("testdata")
	if err != nil {
		t.Fatal(err)
	}
	f := func(want string, succeeds bool, cluster ...string) {
		t.Helper()
		calls := filepath.Join(t.TempDir(), "calls")
		cmd := exec.Command("../../../deploy/kubernetes-update", "monitor", "/dev/stdin")
		cmd.Stdin = strings.NewReader("secret\n")
		cmd.Env = append(cluster, "PATH="+fake+":"+os.Getenv("PATH"), "CALLS="+calls, "WAIT=0")
		out, err := cmd.CombinedOutput()
		noted, _ := os.ReadFile(calls) // there is none without calls
		if got := strings.ReplaceAll(strings.TrimSpace(string(noted)), "\n", ", "); got != want || (err == nil) != succeeds {
			t.Errorf("%s: %v after %q, want %q\n%s", cluster, err, got, want, out)
		}
	}
	f("status, delete 2, status, delete 1, status, delete 0, status", true)
	f("status, delete 0, status", true, "NEW=1 2")
	f("status", true, "NEW=0 1 2")
	f("delete 1, delete 0, status, delete 2, status", true, "STOPPED=0 1")

	f("", false, "UNREADY=0")
	f("", false, "STOPPED=0", "NEW=0")
	f("status, delete 2, status", false, "SICK=2")
	f("", false, "BROKEN=state.running")
	f("", false, "BROKEN=updateRevision")
}
