// Package conventions_test checks the structure and the style of the whole repository: the layers of imports, line
// widths, links, the words of identifiers, and the code that the manual names.
package conventions_test

import (
	"fmt"
	"os"
	"testing"
)

// TestMain changes to the root of the repository, because all tests here name files from there.
func TestMain(m *testing.M) {
	if err := os.Chdir("../.."); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}
