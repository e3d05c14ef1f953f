// Package slowtest marks the tests that are too slow for "make test", which runs go test with -short. "make test-all"
// runs all of them in full. Only tests use this package.
//
// A test is slow if it takes more than about a second of processor time, builds a program other than the server, or
// waits for seconds. A test file that is slow to compile has the build constraint "!short" instead.
package slowtest

import "testing"

// Skip skips a test in short mode.
func Skip(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow: make test-all runs it")
	}
}

// Size returns full, or short in short mode. It is for the number of seeds or rounds, or the step between cases.
func Size[T any](full, short T) T {
	if testing.Short() {
		return short
	}
	return full
}
