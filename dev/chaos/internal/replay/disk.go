// Package replay repeats the system calls of real servers on disks in memory. So it knows for each moment of a trace
// what a power cut could leave, and which events the servers had shown to clients.
package replay

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"sierradb/dev/chaos/internal/strace"
	"sierradb/vfs"
)

// Harmless are system calls that change the content and the name of no file, and need not be recorded.
var Harmless = []string{
	"read", "readv", "pread64", "recvfrom", "recvmsg", "getdents64", "lseek", "readlinkat", "access", "faccessat",
	"faccessat2", "fstat", "newfstatat", "statx", "statfs", "fstatfs", "fcntl", "flock", "fadvise64", "fchown",
	"epoll_ctl", "epoll_wait", "epoll_pwait", "epoll_pwait2", "setsockopt", "getsockopt", "getsockname", "getpeername",
	"futex", "nanosleep", "clock_nanosleep", "clock_gettime", "sched_yield", "sched_getaffinity", "restart_syscall",
	"rt_sigaction", "rt_sigprocmask", "rt_sigreturn", "sigaltstack", "kill", "tgkill", "wait4", "execve",
	"getpid", "gettid", "geteuid", "getrusage", "getrandom", "madvise", "mincore", "mprotect", "munmap",
	"dup", "prlimit64", "socket", "connect", "shutdown",
}

// A Disk is the data directory of one process. [vfs.Mem] decides what is durable: a sync covers the calls that had
// ended when it began, and counts from its own end on. A sync that fails drops its pages, as Linux does.
type Disk struct {
	root  string
	mem   *vfs.Mem
	files map[int64]vfs.File // by descriptor; without directories
	syncs map[*strace.Call]*vfs.PendingSync
}

// NewDisk returns the disk for a directory that is empty and durable when the trace begins. The path must be absolute,
// and have no symbolic link.
func NewDisk(root string) *Disk {
	return &Disk{
		root: root, mem: vfs.NewMem(vfs.MemOptions{}), files: make(map[int64]vfs.File),
		syncs: make(map[*strace.Call]*vfs.PendingSync),
	}
}

// errUnknown keeps a call that the replay does not understand from being taken for one without an effect.
var errUnknown = errors.New("the replay does not know what this call does to a data directory")

// Apply takes the next step of a trace, and ignores it unless it concerns the directory. If the step ends a sync
// successfully, Apply returns the name of that file or directory.
func (d *Disk) Apply(s strace.Step) (synced string, err error) {
	switch {
	case !d.Concerns(s.Call) || slices.Contains(Harmless, s.Name):
	case s.Name == "close":
		if !s.Ends { // another thread may get the descriptor before this call ends
			err = d.close(s.Arg(0).Int())
		}
	case IsSync(s.Call) && s.Ends:
		synced = d.endSync(s.Call)
	case IsSync(s.Call):
		err = d.beginSync(s.Call)
	case s.Ends && s.Succeeded():
		err = d.change(s.Call)
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", s.Call, err)
	}
	return synced, nil
}

// IsSync says whether a call syncs a file or a directory.
func IsSync(c *strace.Call) bool { return c.Name == "fsync" || c.Name == "fdatasync" }

// Concerns says whether an argument of a call is the directory, or a path or a descriptor below it.
func (d *Disk) Concerns(c *strace.Call) bool {
	return slices.ContainsFunc(c.Args, func(arg strace.Value) bool {
		_, isPath := d.nameOf(strings.Trim(string(arg), `"`))
		_, isDescriptor := d.nameOf(arg.Target())
		return isPath || isDescriptor
	})
}

// nameOf returns the name that an absolute path has on the disk, if it is there.
func (d *Disk) nameOf(absolute string) (name string, ok bool) {
	if absolute == d.root {
		return ".", true
	}
	rest, ok := strings.CutPrefix(absolute, d.root)
	if !ok {
		return "", false
	}
	return strings.CutPrefix(rest, "/")
}

// nameAt returns the name that two arguments stand for: a directory, and a path that may be relative to it.
func (d *Disk) nameAt(c *strace.Call, first int) (string, error) {
	text, err := c.Arg(first + 1).Bytes()
	if err != nil {
		return "", err
	}
	absolute := string(text)
	if !path.IsAbs(absolute) {
		absolute = path.Join(c.Arg(first).Target(), absolute)
	}
	name, ok := d.nameOf(path.Clean(absolute))
	if !ok {
		return "", errUnknown
	}
	return name, nil
}

// change repeats a call that has succeeded.
func (d *Disk) change(c *strace.Call) error {
	switch c.Name {
	case "openat", "mkdirat", "unlinkat", "renameat", "renameat2":
		return d.changeName(c)
	case "pwrite64", "ftruncate", "fallocate":
		return d.changeFile(c)
	case "mmap":
		if !c.Arg(2).Has("PROT_WRITE") {
			return nil
		}
	}
	return errUnknown
}

func (d *Disk) changeName(c *strace.Call) error {
	name, err := d.nameAt(c, 0)
	switch {
	case err != nil:
		return err
	case c.Name == "openat":
		return d.open(name, c.Arg(2), c.Result.Int())
	case c.Name == "mkdirat":
		return d.mem.MkdirAll(name)
	case c.Name == "unlinkat":
		return d.mem.Remove(name)
	case c.Name == "renameat2" && !c.Arg(4).Has("0", "RENAME_NOREPLACE"):
		return errUnknown
	}
	to, err := d.nameAt(c, 2)
	if err != nil {
		return err
	}
	return d.mem.Rename(name, to)
}

func (d *Disk) open(name string, flags strace.Value, descriptor int64) error {
	if flags.Has("O_APPEND", "O_SYNC", "O_DSYNC", "O_TMPFILE") {
		return errUnknown
	}
	mode := vfs.Write
	if flags.Has("O_CREAT") {
		mode |= vfs.Create
	}
	f, err := d.mem.Open(name, mode)
	if err != nil && !flags.Has("O_RDWR", "O_WRONLY", "O_CREAT") {
		return nil // it is a directory, or another thread has removed the file during the call
	}
	if err != nil {
		return err
	}
	d.files[descriptor] = f
	if flags.Has("O_TRUNC") {
		return f.Truncate(0)
	}
	return nil
}

func (d *Disk) close(descriptor int64) error {
	f := d.files[descriptor]
	if f == nil {
		return nil
	}
	delete(d.files, descriptor)
	return f.Close()
}

var errNotOpened = errors.New("the trace does not show where this descriptor was opened")

func (d *Disk) changeFile(c *strace.Call) error {
	f := d.files[c.Arg(0).Int()]
	switch {
	case f == nil:
		return errNotOpened
	case c.Name == "ftruncate":
		return f.Truncate(c.Arg(1).Int())
	case c.Name == "fallocate" && c.Arg(1) != "0":
		return errUnknown
	case c.Name == "fallocate":
		return f.Preallocate(c.Arg(2).Int() + c.Arg(3).Int())
	}
	data, err := c.Arg(1).Bytes()
	if err != nil {
		return err
	}
	if int64(len(data)) < c.Result.Int() {
		return errors.New("the trace lacks bytes that were written")
	}
	_, err = f.WriteAt(data[:c.Result.Int()], c.Arg(3).Int())
	return err
}

func (d *Disk) beginSync(c *strace.Call) error {
	if f := d.files[c.Arg(0).Int()]; f != nil {
		d.syncs[c] = d.mem.BeginSync([]vfs.File{f}, nil)
		return nil
	}
	name, _ := d.nameOf(c.Arg(0).Target())
	if _, err := d.mem.ReadFile(name); err == nil {
		return errNotOpened
	}
	d.syncs[c] = d.mem.BeginSync(nil, []string{name})
	return nil
}

// endSync returns the name of what has become durable, or "".
func (d *Disk) endSync(c *strace.Call) string {
	pending := d.syncs[c]
	delete(d.syncs, c)
	if c.Failed() {
		_ = pending.Fail(true) // it returns the error that the server has got
		return ""
	}
	if !c.Succeeded() || pending.Complete() != nil { // nobody finds a file or a directory that was removed
		return ""
	}
	name, _ := d.nameOf(c.Arg(0).Target())
	return name
}
