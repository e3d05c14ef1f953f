package client_test

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestEventType_MistakesDoNotCompile(t *testing.T) {
	source, err := os.ReadFile("testdata/mistakes/mistakes.go")
	noError(t, err)
	out, _ := exec.CommandContext(t.Context(), "go", "build", "-gcflags=-e", "./testdata/mistakes").CombinedOutput()
	for i, line := range strings.Split(string(source), "\n") {
		hasError := strings.Contains(string(out), fmt.Sprintf("mistakes.go:%d:", i+1))
		if hasError != strings.Contains(line, "// wrong:") {
			t.Errorf("the compiler has an error for this line: %t\n%s\n%s", hasError, line, out)
		}
	}
}
