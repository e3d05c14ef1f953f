package conventions_test

import (
	"fmt"
	"path"
	"slices"
	"sort"
	"strings"
	"testing"
)

// module is the path of this module, the prefix of its import paths.
const module = "sierradb"

// layers defines the import rules, from the lowest layer to the highest. A package may import the packages of lower
// layers, and those in earlier rows of its own layer. An entry that ends in "/..." stands for all packages below.
var layers = []struct {
	name string
	rows []string // each has packages that are separated by spaces
}{
	{"foundations", []string{
		"vfs core/route core/access commands/resp3 deploy internal/base/bounded",
		"internal/base/bisect internal/base/logpoint internal/base/shares internal/base/shell internal/base/task",
		"internal/base/spelling internal/base/varint internal/base/wording vfs/packed",
		"core/actor internal/base/codec internal/base/job internal/base/reserve",
		"core/placement internal/base/allowance internal/base/deferred internal/base/ticks netsim",
	}},
	{"vocabulary", []string{
		"core/event internal/base/lending",
		"core/status",
		"core/fact",
		"internal/base/flow internal/base/guard internal/base/load internal/base/mail internal/base/progress",
		"internal/base/sorted internal/health",
	}},
	{"client", []string{
		"client/internal/jsondata client/internal/sqlvalue",
		"client",
	}},
	{"storage engine", []string{
		"core/segment core/journal core/deletion",
		"core/index internal/base/split",
		"core/bucket core/group",
		"core",
	}},
	{"commands", []string{
		"commands/internal/encode",
		"commands/internal/link commands/internal/clienttext",
		"commands",
		"commands/session commands/internal/sessiontest",
	}},
	{"recovery", []string{
		"internal/recovery/archive internal/recovery/inspect",
		"internal/recovery/archive/...",
		"internal/recovery/backup internal/recovery/repair",
	}},
	{"node", []string{
		"node/internal/activity node/internal/await node/internal/loop node/internal/mount node/internal/timing",
		"node/wire node/feed node/internal/upkeep node/replica/internal/timekeeping",
		"node/internal/idle node/replica/internal/...",
		"node/replica",
		"node/coordinator node/planner node/internal/archiver node/internal/remote node/internal/runner",
		"node/formation node/gateway node/internal/logging node/internal/router internal/recovery/completeness",
		"node/internal/budget node/internal/reporter",
		"node",
		"node/tcp node/peer node/discovery node/console",
		"node/web client/clienttest",
		"node/embedded node/internal/virtual",
	}},
	{"server", []string{
		"cmd/sierradb/internal/cmdline cmd/sierradb/internal/datadir cmd/sierradb/internal/textfile",
		"cmd/sierradb/internal/hugepages cmd/sierradb/internal/objectstore cmd/sierradb/internal/setup",
		"cmd/sierradb/internal/cluster cmd/sierradb/internal/tools",
		"cmd/sierradb/cli",
		"cmd/sierradb",
	}},
	{"helpers of tests", []string{"internal/testkit/..."}},
	{"simulator", []string{
		"sim/mutants sim/plan sim/sched sim/internal/rights",
		"sim/timeline sim/linear sim/internal/damage sim/internal/fullscan",
		"sim/internal/model",
		"sim/coverage",
		"sim/internal/checker",
		"sim/internal/world",
		"sim/internal/workload sim/internal/groups sim/crashenum",
		"sim",
		"sim/shrink sim/simtest",
		"cmd/simrun",
	}},
	{"programs for developers", []string{
		"dev/bench/internal/bulk dev/chaos/internal/strace",
		"dev/chaos/internal/replay client/examples/saga",
		"cmd/sierradb/e2e",
		"dev/... cmd/sierradb/e2e/... examples/... client/examples/...",
	}},
}

// forbidden are imports that are not allowed although the layers permit them.
var forbidden = []struct{ from, to, why string }{
	{"commands/...", "core", "commands ask a Store and know nothing of storage"},
	{"commands/...", "core/segment", "commands ask a Store and know nothing of storage"},
	{"commands/...", "core/index", "commands ask a Store and know nothing of storage"},
	{"commands/...", "core/bucket", "commands ask a Store and know nothing of storage"},
	{"node/replica/...", "core/bucket", "what a replica needs of its log is the interface that it declares"},
	{"core/event", "core/placement", "the vocabulary of events knows no cluster"},
	{"core/...", "commands/...", "the store knows no wire protocol"},
}

// A dependency is a package from outside this module, and where it may be imported.
type dependency struct {
	path    string // of the package; those below it are included
	folders []string
	tests   bool // test files may import it everywhere
}

// dependencies lists all dependencies, more specific paths first. Packages that are not in the
// list can't be imported: adding one should be a decision.
var dependencies = []dependency{
	{path: "github.com/google/uuid", folders: []string{"..."}, tests: true},
	{path: "github.com/tidwall/redcon", folders: []string{"commands/resp3"}},
	{path: "github.com/hashicorp/memberlist", folders: []string{"node/discovery"}},
	{path: "github.com/hashicorp/mdns", folders: []string{"node/discovery"}},
	{path: "go.etcd.io/raft/v3", folders: []string{"node/replica"}},
	{path: "google.golang.org/protobuf", folders: []string{"node/replica"}},
	{path: "github.com/bits-and-blooms/bloom/v3", folders: []string{"core/index", "internal/base/sorted",
		"internal/testkit/flatfile"}},
	{path: "github.com/google/btree", folders: []string{"core/index", "core/deletion"}},
	{path: "github.com/klauspost/compress", folders: []string{"vfs/packed", "internal/recovery/archive"}},
	{path: "github.com/spf13/pflag", folders: []string{"cmd/...", "dev/..."}},
	{path: "github.com/pelletier/go-toml/v2", folders: []string{"cmd/sierradb/cli", "cmd/sierradb/internal/setup"}},
	{path: "github.com/KimMachineGun/automemlimit", folders: []string{"cmd/sierradb/cli"}},
	{path: "github.com/coreos/go-systemd/v22", folders: []string{"cmd/sierradb/cli"}},
	{path: "github.com/minio/minio-go/v7", folders: []string{"cmd/sierradb/internal/objectstore",
		"cmd/sierradb/e2e/..."}},
	{path: "github.com/prometheus/client_golang", folders: []string{"node/web"}},
	{path: "github.com/dustin/go-humanize", folders: []string{"internal/base/wording"}},
	{path: "golang.org/x/text", folders: []string{"cmd/sierradb/internal/textfile"}},
	{path: "golang.org/x/sync", folders: []string{"node/internal/runner", "cmd/sierradb/internal/tools"}},
	{path: "golang.org/x/sys", folders: []string{"vfs", "node/internal/loop", "dev/bench",
		"cmd/sierradb/internal/hugepages"}},
	{path: "pgregory.net/rapid", folders: []string{"sim/...", "internal/testkit/..."}, tests: true},
	{path: "github.com/anishathalye/porcupine", folders: []string{"sim/..."}, tests: true},
	{path: "github.com/redis/go-redis/v9", folders: []string{"cmd/sierradb/e2e/..."}},
}

// linesMax is the largest number of lines of a Go file.
const linesMax = 700

// longFiles are the files that may be longer, each with the reason.
var longFiles = map[string]string{}

// within reports whether a package matches an entry of the tables above.
func within(rel, pattern string) bool {
	folder, below := strings.CutSuffix(pattern, "...")
	if !below {
		return rel == folder
	}
	return rel == strings.TrimSuffix(folder, "/") || strings.HasPrefix(rel, folder)
}

// layerOf returns the name of a package's layer, and the number of its row among those of all layers, or -1.
func layerOf(rel string) (name string, row int) {
	for _, layer := range layers {
		for _, packages := range layer.rows {
			if slices.ContainsFunc(strings.Fields(packages), func(pattern string) bool { return within(rel, pattern) }) {
				return layer.name, row
			}
			row++
		}
	}
	return "", -1
}

// layerFaults reports imports of a package that are not allowed.
func layerFaults(p goPackage) []string {
	from := p.rel()
	if from == "." {
		if len(p.Imports) > 0 {
			return []string{fmt.Sprintf("the root imports %s: it holds no code", strings.Join(p.Imports, ", "))}
		}
		return nil
	}
	if _, row := layerOf(from); row < 0 {
		return []string{fmt.Sprintf("%s has no layer: give it one in layers", from)}
	}
	var faults []string
	for _, path := range p.Imports {
		to, ours := relative(path)
		if !ours {
			continue
		}
		if why := refusedImport(from, to); why != "" {
			faults = append(faults, fmt.Sprintf("%s imports %s: %s", from, to, why))
		}
	}
	return faults
}

// refusedImport returns why package from may not import package to, or "".
func refusedImport(from, to string) string {
	for _, w := range forbidden {
		if within(from, w.from) && within(to, w.to) {
			return w.why
		}
	}
	fromLayer, fromRow := layerOf(from)
	toLayer, toRow := layerOf(to)
	switch {
	case toRow < fromRow:
	case toLayer == fromLayer:
		return fmt.Sprintf("it is not in an earlier row of the layer %q", toLayer)
	default:
		return fmt.Sprintf("the layer %q lies above the layer %q", toLayer, fromLayer)
	}
	return ""
}

// dependencyFaults reports dependencies of a package that it may not import.
func dependencyFaults(p goPackage) []string {
	var faults []string
	check := func(imports []string, test bool) {
		for _, path := range imports {
			if why := refusedDependency(p.rel(), path, test); why != "" {
				faults = append(faults, fmt.Sprintf("%s imports %s: %s", p.rel(), path, why))
			}
		}
	}
	check(p.Imports, false)
	check(p.TestImports, true)
	check(p.XTestImports, true)
	sort.Strings(faults)
	return faults
}

// refusedDependency returns why the package rel may not import path, or "". Packages of this
// module and of the standard library are always allowed here.
func refusedDependency(rel, path string, test bool) string {
	first, _, _ := strings.Cut(path, "/")
	if _, ours := relative(path); ours || !strings.Contains(first, ".") {
		return ""
	}
	for _, d := range dependencies {
		if path != d.path && !strings.HasPrefix(path, d.path+"/") {
			continue
		}
		if test && d.tests {
			return ""
		}
		for _, folder := range d.folders {
			if within(rel, folder) {
				return ""
			}
		}
		return "only allowed in " + strings.Join(d.folders, ", ")
	}
	return "not allowed: add it to dependencies if it is needed"
}

func TestConventions_Layers(t *testing.T) {
	for _, p := range goPackages(t) {
		for _, fault := range layerFaults(p) {
			t.Error(fault)
		}
	}
}

func TestConventions_Dependencies(t *testing.T) {
	for _, p := range goPackages(t) {
		for _, fault := range dependencyFaults(p) {
			t.Error(fault)
		}
	}
}

func TestConventions_PackagesHaveDocs(t *testing.T) {
	for _, p := range goPackages(t) {
		doc := p.Doc
		if len(p.GoFiles) == 0 {
			doc = testDoc(t, p)
		}
		if len(doc) < 40 {
			t.Errorf("%s: package doc %q says too little", p.rel(), doc)
		}
	}
}

func TestConventions_Texts(t *testing.T) {
	files := textFiles(t)
	if len(files) < 50 {
		t.Fatalf("found %d files: this test does not see the tree", len(files))
	}
	for _, f := range files {
		for _, fault := range textFaults(f.name, f.text) {
			t.Error(fault)
		}
		if path.Ext(f.name) == ".go" {
			for _, fault := range goFaults(f.name, f.text) {
				t.Error(fault)
			}
		}
	}
	for name, why := range longFiles {
		if len(why) < 20 {
			t.Errorf("longFiles: %s: %q is no reason", name, why)
		}
	}
}
