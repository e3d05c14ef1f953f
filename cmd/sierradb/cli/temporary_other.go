//go:build !unix

package cli

import "os"

// leaveProcessGroup does nothing: there are no process groups here.
func leaveProcessGroup(*os.File) {}
