// Package faults tests the archive in S3, the loss of a site, and the setup for production on simulated machines.
package faults

import (
	"os"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

func TestMain(m *testing.M) { os.Exit(e2e.RunTests(m)) }
