// Package smoke has the few tests of real servers that "make test" runs: the README, and crashes with kill -9.
package smoke

import (
	"os"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

func TestMain(m *testing.M) { os.Exit(e2e.RunTests(m)) }
