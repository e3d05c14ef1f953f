//go:build !unix

package main

import "os/exec"

// dropRoot has nothing to do on a system without root.
func dropRoot([]string, ...*exec.Cmd) error { return nil }
