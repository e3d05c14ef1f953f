// Package checker has the checkers that watch the inside of a node, and need to know nothing of clients or faults. It
// also has [Run], on which these and the checkers of package world build.
//
// Each checker is a type with a file of its own. Its methods that begin with Note keep what a later check needs, and
// those that begin with Check return a violation, or nil. Package world calls them in hooks.go.
package checker
