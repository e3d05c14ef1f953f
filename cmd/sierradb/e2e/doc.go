// Package e2e is the harness of the tests that meet the server as its users do: the real program, real files, loopback
// TCP, and clients written by others. The tests are in the packages below, and CI runs each package in one of its
// parts. They share the folder testdata.
//
// Each package builds cmd/sierradb once, unless SIERRADB_E2E_BINARY names the program. The tests give each server a
// directory and a port of its own, so the packages can run side by side, and end only the processes that they started.
// A test that lacks one of these is skipped, or fails with CI=true:
//
//   - redis-cli, for the examples of the manual
//   - weed, the server of SeaweedFS, for the archive in S3; SIERRADB_E2E_WEED names it if it is not on the PATH
//   - minio, for S3 buckets with versioning and Object Lock
//   - SIERRADB_UPGRADE=1, for the upgrade from the last release, which is built from the history of the repository
//   - root, for namespaces and small disks; with SIERRADB_E2E_SUDO=1, the tests get their namespaces through sudo
//   - SIERRADB_E2E_CLIENTS=1, for the client libraries of other languages;
//     .ci/clients installs those and says which variables to set
//
// With -short, the tests that take seconds are skipped, and LONG_TESTS=1 adds those that take minutes.
// SIERRADB_KILL_ROUNDS sets the rounds of the kill -9 tests:
//
//	SIERRADB_KILL_ROUNDS=50 go test -run TestKillNine -v ./cmd/sierradb/e2e/smoke
//
// All of these tests see the store from outside only. The simulator (package
// sim) is where rare faults are found; these tests prove that what was
// simulated is what runs.
package e2e
