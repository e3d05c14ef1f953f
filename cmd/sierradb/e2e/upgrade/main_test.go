// Package upgrade tests that the data and the clusters of earlier releases work with this one.
package upgrade

import (
	"os"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

func TestMain(m *testing.M) { os.Exit(e2e.RunTests(m)) }
