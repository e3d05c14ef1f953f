// Package clients tests the client libraries of all languages, the examples and the guides against real servers.
package clients

import (
	"os"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

func TestMain(m *testing.M) { os.Exit(e2e.RunTests(m)) }
