// Package slowtest lets a test say which runs it is too slow for. Only tests use this package.
//
// "make test" runs go test with -short, and leaves out the tests that call Skip. A test does so if it takes more than
// about a second of processor time, builds a program other than the server, or waits for seconds.
//
// The gate, .ci/run, also leaves out the tests that call Long. Those run with LONG_TESTS=1, as in "make test-all" and
// .ci/long.
package slowtest

import (
	"os"
	"testing"
)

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

// Long skips a test unless the long tests are wanted.
func Long(t testing.TB) {
	t.Helper()
	if !isLongRun() {
		t.Skip("slow: make test-all runs it, as does go test with LONG_TESTS=1")
	}
}

// LongSize returns full if the long tests are wanted, and otherwise usual.
func LongSize[T any](full, usual T) T {
	if isLongRun() {
		return full
	}
	return usual
}

func isLongRun() bool { return os.Getenv("LONG_TESTS") == "1" }
