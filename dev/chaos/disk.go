package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"

	"sierradb/internal/testkit/servertest"
)

// smallDiskBytes is the size of a disk that can be filled: enough for the segments of a round.
const smallDiskBytes = 96 << 20

// A smallDisk is a file system in memory that only the processes see which enter it. It is gone when
// they and this program are. All methods do nothing if there is none.
type smallDisk struct {
	dir    string
	holder *servertest.Process // keeps it while no server runs
	hold   io.Closer           // ends the holder
}

// newSmallDisk makes a disk at dir.
func newSmallDisk(dir string) (*smallDisk, error) {
	if os.Getuid() != 0 {
		return nil, errors.New("only root can mount a disk for that")
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	cmd := exec.Command("unshare", "--mount", "--propagation", "private", "sh", "-c",
		`mount -t tmpfs -o size="$1" chaos "$2" && echo mounted && exec cat`, "sh", strconv.Itoa(smallDiskBytes), dir)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	holder, err := servertest.Start(cmd, "")
	if err != nil {
		return nil, fmt.Errorf("mount a small disk: %w", err)
	}
	d := &smallDisk{dir, holder, in}
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		d.close()
		return nil, errors.New("a small disk can't be mounted here")
	}
	return d, nil
}

// enter returns the command through which a process sees the disk.
func (d *smallDisk) enter() []string {
	return []string{"nsenter", "--mount", "--target", strconv.Itoa(d.holder.Cmd.Process.Pid), "--"}
}

// filler is the file that takes all space.
func (d *smallDisk) filler() string {
	return filepath.Join("/proc", strconv.Itoa(d.holder.Cmd.Process.Pid), "root", d.dir, "filler")
}

// fill takes all space on the disk.
func (d *smallDisk) fill() error {
	f, err := os.Create(d.filler())
	if err != nil {
		return err
	}
	defer f.Close()
	for _, size := range []int{1 << 20, 4 << 10} {
		for zeros := make([]byte, size); err == nil; {
			_, err = f.Write(zeros)
		}
		if !errors.Is(err, syscall.ENOSPC) {
			return err
		}
		err = nil
	}
	return nil
}

// free gives the space back.
func (d *smallDisk) free() {
	if d != nil {
		os.Remove(d.filler()) // it may not be there
	}
}

func (d *smallDisk) close() {
	if d == nil {
		return
	}
	d.hold.Close()
	<-d.holder.Exited
}
