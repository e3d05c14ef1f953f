// Package testenv decides what becomes of a test that this machine can't run. Only tests use this package.
package testenv

import (
	"os"
	"testing"
)

// Missing ends a test that lacks a tool or a permission. It skips the test, but with CI=true it fails it, because CI
// must provide both. A test that lacks hardware or a feature of the operating system calls t.Skip instead.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	if os.Getenv("CI") == "true" {
		t.Fatalf(format, args...)
	}
	t.Skipf(format, args...)
}
