// Package sierradb is the root of an event store that speaks the Redis protocol. It contains no
// code.
//
// Start with cmd/sierradb to run a server, with package node to embed the store into a program,
// with package commands to add a command, and with cmd/simrun to see how the store is tested.
// docs/internals/ARCHITECTURE.md describes the packages and which may import which.
package sierradb
