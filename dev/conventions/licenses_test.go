package conventions_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

const thirdPartyFile = "THIRD_PARTY_LICENSES"

const thirdPartyHead = `The program sierradb contains the software below, on at least one of its platforms.
SierraDB's own license is in the file LICENSE.

The source code of each module, including those under the Mozilla Public License 2.0, is at the address that is its
name. "go mod download -json MODULE@VERSION" fetches exactly the version that the program contains.

"make golden PKG=./dev/conventions" generates this file.
`

// releaseTargets are the platforms that deploy/release builds the server for.
var releaseTargets = regexp.MustCompile(`(?m)^for target in ([\w -]+); do$`)

// legalFile matches the names of licenses, and of the notices that have to be passed on with them.
var legalFile = regexp.MustCompile(`(?i)^((un)?licen[sc]e|copying|copyright|notice|patents)([.-].*)?$`)

// A linkedModule is a module that the server links.
type linkedModule struct {
	name     string // with the version
	files    fs.FS
	packages []string // the folders of the linked packages, relative to the module
}

func TestConventions_ThirdPartyLicensesAreCurrent(t *testing.T) {
	want, err := thirdPartyLicenses(linkedModules(t))
	if err != nil {
		t.Fatal(err)
	}
	if *update {
		if err := os.WriteFile(thirdPartyFile, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if readText(t, thirdPartyFile) != want {
		t.Errorf("%s is out of date: run make golden PKG=./dev/conventions, and read the new licenses", thirdPartyFile)
	}
}

// linkedModules returns the modules of others that the server links on any platform of a release.
func linkedModules(t *testing.T) []linkedModule {
	t.Helper()
	targets := releaseTargets.FindStringSubmatch(readText(t, "deploy/release"))
	if targets == nil {
		t.Fatal("deploy/release has no loop over its targets")
	}
	byPath := map[string]linkedModule{}
	for target := range strings.FieldsSeq(targets[1]) {
		goos, goarch, _ := strings.Cut(target, "-")
		list := exec.Command("go", "list", "-deps", "-json=ImportPath,Module", "./cmd/sierradb")
		list.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+goos, "GOARCH="+goarch)
		list.Stderr = t.Output()
		out, err := list.Output()
		if err != nil {
			t.Fatalf("go list for %s: %v", target, err)
		}
		for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
			var p struct {
				ImportPath string
				Module     struct{ Path, Version, Dir string }
			}
			if err := decoder.Decode(&p); err != nil {
				t.Fatal(err)
			}
			if p.Module.Path == "" || p.Module.Path == module {
				continue
			}
			folder := path.Join(".", strings.TrimPrefix(p.ImportPath, p.Module.Path))
			packages := append(byPath[p.Module.Path].packages, folder)
			byPath[p.Module.Path] = linkedModule{p.Module.Path + "@" + p.Module.Version, os.DirFS(p.Module.Dir), packages}
		}
	}
	// Go has the same license as golang.org/x/sys. Some distributions remove Go's own copy from GOROOT.
	sys, ok := byPath["golang.org/x/sys"]
	if !ok {
		t.Fatal("the server does not link golang.org/x/sys: take Go's license from another module of golang.org/x")
	}
	modules := []linkedModule{{"Go's runtime and standard library (go.dev)", sys.files, []string{"."}}}
	for _, modulePath := range slices.Sorted(maps.Keys(byPath)) {
		modules = append(modules, byPath[modulePath])
	}
	return modules
}

// thirdPartyLicenses returns the content of thirdPartyFile. A text that several modules share appears once.
func thirdPartyLicenses(modules []linkedModule) (string, error) {
	var texts []string
	headings := map[string]string{}
	for _, m := range modules {
		names, err := m.legalFiles()
		if err != nil {
			return "", fmt.Errorf("%s: %w", m.name, err)
		}
		if len(names) == 0 {
			return "", fmt.Errorf("%s has no license file, so the server must not link it", m.name)
		}
		for _, name := range names {
			data, err := fs.ReadFile(m.files, name)
			if err != nil {
				return "", fmt.Errorf("%s: %w", m.name, err)
			}
			text := strings.Trim(strings.ReplaceAll(string(data), "\r\n", "\n"), "\n")
			if headings[text] == "" {
				texts = append(texts, text)
			}
			headings[text] += m.name + ": " + name + "\n"
		}
	}
	var out strings.Builder
	out.WriteString(thirdPartyHead)
	rule := strings.Repeat("=", columnsMax)
	for _, text := range texts {
		fmt.Fprintf(&out, "\n%s\n%s%s\n\n%s\n", rule, headings[text], rule, text)
	}
	return out.String(), nil
}

// legalFiles returns the licenses and notices in the folders of the linked packages, and in the folders above them.
func (m linkedModule) legalFiles() ([]string, error) {
	folders := map[string]bool{}
	for _, folder := range m.packages {
		for ; !folders[folder]; folder = path.Dir(folder) {
			folders[folder] = true
		}
	}
	var names []string
	for _, folder := range slices.Sorted(maps.Keys(folders)) {
		entries, err := fs.ReadDir(m.files, folder)
		if err != nil {
			return nil, err
		}
		for _, entry := range entries {
			if !entry.IsDir() && legalFile.MatchString(entry.Name()) && path.Ext(entry.Name()) != ".go" {
				names = append(names, path.Join(folder, entry.Name()))
			}
		}
	}
	return names, nil
}

func TestThirdPartyLicenses(t *testing.T) {
	files := fstest.MapFS{
		"LICENSE":            {Data: []byte("shared terms\r\n")},
		"NOTICE":             {Data: []byte("a notice")},
		"license.go":         {Data: []byte("unwanted code")},
		"copied/LICENSE.txt": {Data: []byte("terms of a copy")},
		"copied/linked/a.go": {},
		"not-linked/COPYING": {Data: []byte("unwanted terms")},
	}
	got, err := thirdPartyLicenses([]linkedModule{
		{"a@v1", files, []string{"copied/linked"}},
		{"b@v2", fstest.MapFS{"COPYING": {Data: []byte("shared terms\n")}}, []string{"."}},
	})
	if err != nil {
		t.Fatal(err)
	}
	for part, want := range map[string]int{
		"a@v1: LICENSE\nb@v2: COPYING\n": 1, "shared terms": 1, "a notice": 1, "terms of a copy": 1, "unwanted": 0,
	} {
		if n := strings.Count(got, part); n != want {
			t.Errorf("%q appears %d times, want %d, in:\n%s", part, n, want, got)
		}
	}
	if _, err := thirdPartyLicenses([]linkedModule{{"c@v3", fstest.MapFS{"a.go": {}}, []string{"."}}}); err == nil {
		t.Error("a module without a license is accepted")
	}
}

func TestConventions_ClientsNameTheirLicense(t *testing.T) {
	for pattern, want := range map[string]string{
		"clients/*/package.json":   `"license": "Apache-2.0"`,
		"clients/*/pom.xml":        "<name>Apache-2.0</name>",
		"clients/*/pyproject.toml": `license = "Apache-2.0"`,
	} {
		names, _ := filepath.Glob(pattern)
		if len(names) == 0 {
			t.Errorf("no file matches %s", pattern)
		}
		for _, name := range names {
			if !strings.Contains(readText(t, name), want) {
				t.Errorf("%s lacks %s", name, want)
			}
		}
	}
}
