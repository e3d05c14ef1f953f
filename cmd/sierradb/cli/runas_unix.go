//go:build unix

package cli

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// leaveRoot makes a process of root one of the user in run_as. An image can't simply start as that user, because Docker
// makes the directory of a bind mount for root.
func leaveRoot(in *invocation, env []string) error {
	c, _ := newConfig(nil)
	entries, wrong := readEnv(env)
	valid := len(wrong)+len(in.problems) == 0 // load reports the mistakes
	for _, e := range append(entries, in.entries...) {
		valid = e.apply(c) == nil && valid
	}
	if c.RunAs == 0 || os.Geteuid() != 0 {
		return nil
	}
	if valid && !in.temporary && !in.check {
		// Some file systems refuse this and let the user write all the same. On others, opening the database fails, and
		// says what to type.
		_ = giveIfEmpty(filepath.Clean(c.Dir), c.RunAs)
	}
	if err := cmp.Or(syscall.Setgroups(nil), syscall.Setgid(c.RunAs), syscall.Setuid(c.RunAs)); err != nil {
		return fmt.Errorf("run_as: become user %d: %w; start as that user (docker run --user %[1]d:%[1]d), "+
			"or stay root with SIERRADB_RUN_AS=0", c.RunAs, err)
	}
	return nil
}

// giveIfEmpty makes a directory if it is missing, and gives it to a user. It leaves alone what a link leads to, and a
// directory with files: that is somebody's database, or was named by mistake.
func giveIfEmpty(dir string, id int) error {
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	d, err := os.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer d.Close()
	for {
		names, err := d.Readdirnames(1)
		if err == io.EOF {
			return d.Chown(id, id)
		}
		// A fresh disk has lost+found, and an empty folder of a project may have .gitkeep.
		if err != nil || names[0] != "lost+found" && !strings.HasPrefix(names[0], ".") {
			return err
		}
	}
}
