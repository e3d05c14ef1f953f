// Package race has the tests of real servers that CI runs under the race detector: subscriptions, consumer groups,
// and a shutdown under load.
package race

import (
	"os"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

func TestMain(m *testing.M) { os.Exit(e2e.RunTests(m)) }
