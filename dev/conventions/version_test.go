package conventions_test

import (
	"flag"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "copy the version of node/db.go, and write the generated texts")

// versionPlaces are the files that repeat the version, each with a pattern for the text before it. The manifests can't
// read it from elsewhere, because pip, npm and Maven build each package from its own folder.
var versionPlaces = map[string]string{
	"clients/python/pyproject.toml":        `(?m)^version = "`,
	"clients/eventsourcing/pyproject.toml": `(?m)^version = "`,
	"clients/typescript/package.json":      `"version": "`,
	"clients/emmett/package.json":          `"version": "`,
	"clients/java/pom.xml":                 mavenVersion,
	"clients/axon/pom.xml":                 mavenVersion,
	"examples/java/pom.xml":                mavenVersion,
	"README.md":                            `Status: `,
	"clients/java/README.md":               mavenVersion,
	"clients/axon/README.md":               mavenVersion,
	"docs/operating/install.md":            mavenVersion + `|sierradb[\w-]*-`,
	"docs/operating/kubernetes.md":         `sierradb:`,
}

const mavenVersion = `<artifactId>sierradb-\w+</artifactId>\s*<version>`

func readText(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestConventions_VersionsAgree(t *testing.T) {
	declared := regexp.MustCompile(`(?m)^const Version = "(.+)"$`).FindStringSubmatch(readText(t, "node/db.go"))
	if declared == nil {
		t.Fatal("node/db.go declares no Version")
	}
	for name, before := range versionPlaces {
		text := readText(t, name)
		place := regexp.MustCompile(`(` + before + `)\d+\.\d+\.\d+`)
		want := place.ReplaceAllString(text, "${1}"+declared[1])
		switch {
		case !place.MatchString(text):
			t.Errorf("%s has no version after %s", name, before)
		case text == want:
		case *update:
			if err := os.WriteFile(name, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		default:
			t.Errorf("%s has another version than %s: run make golden PKG=./dev/conventions", name, declared[1])
		}
	}
}

// TestConventions_ImageGetsTheSource wants .dockerignore to let all packages of the server into the build of the image.
func TestConventions_ImageGetsTheSource(t *testing.T) {
	imports, err := exec.Command("go", "list", "-deps", "./cmd/sierradb").Output()
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(readText(t, ".dockerignore"), "\n")
	for _, importPath := range strings.Fields(string(imports)) {
		folder, ours := relative(importPath)
		if top, _, _ := strings.Cut(folder, "/"); ours && !slices.Contains(lines, "!"+top) {
			t.Errorf(".dockerignore keeps %s out of the build: add !%s", folder, top)
		}
	}
}
