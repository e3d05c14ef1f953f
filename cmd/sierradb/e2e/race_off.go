//go:build !race

package e2e

// RaceDetector says whether the tests run under the race detector.
const RaceDetector = false
