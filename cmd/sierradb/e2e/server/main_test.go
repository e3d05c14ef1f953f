// Package server tests real servers and clusters, their tools, and the pages of the manual on operating them.
package server

import (
	"fmt"
	"os"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

func TestMain(m *testing.M) {
	code := e2e.RunTests(m)
	if *updateTable && code == 0 {
		if err := writeFaults(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}
