package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"sierradb/internal/testkit/servertest"
)

// A server is a process that listens on loopback.
type server struct {
	name, dir, address string
	command            []string
	prepare            func(context.Context) error // repeated after the first start until it succeeds; may be nil

	process *servertest.Process // nil: it is not running
	isCold  bool                // it is a JVM, and has not had all requests of its first warm-up
}

// start returns when the server accepts connections.
func (s *server) start(ctx context.Context) error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	cmd := exec.Command(s.command[0], s.command[1:]...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")} // no settings from the environment
	var err error
	if s.process, err = servertest.Start(cmd, s.dir+".log"); err != nil {
		return err
	}
	return s.await(ctx, func(context.Context) error {
		conn, err := net.Dial("tcp", s.address)
		if err == nil {
			conn.Close()
		}
		return err
	})
}

// await repeats an attempt until it succeeds, for up to three minutes.
func (s *server) await(ctx context.Context, attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	return s.process.Await(ctx, func() error { return attempt(ctx) })
}

func (s *server) stop(signal syscall.Signal) {
	if s.process == nil {
		return
	}
	s.process.Signal(signal)
	if !s.process.Ended(time.Minute) {
		s.process.Kill()
	}
	s.process = nil
}

// processorTime returns the time of all threads of a process, in user and in kernel mode.
func processorTime(pid int) time.Duration {
	const scheduled = 2 // the kind of clock
	var t unix.Timespec
	unix.ClockGettime(int32(^pid<<3|scheduled), &t)
	return time.Duration(t.Nano())
}

func (s *server) processorTime() time.Duration { return processorTime(s.process.Cmd.Process.Pid) }

// settle waits until the server has done its deferred work: until it uses less than a twentieth of a core.
func (s *server) settle(window, limit time.Duration) {
	for end := time.Now().Add(limit); time.Now().Before(end); {
		before := s.processorTime()
		time.Sleep(window)
		if s.processorTime()-before < window/20 {
			return
		}
	}
}

// memory returns the resident memory without mapped files, in MiB.
func (s *server) memory() float64 {
	size, err := s.process.Memory("RssAnon")
	if err != nil {
		return math.NaN()
	}
	return float64(size) / (1 << 20)
}

func eachFile(dir string, use func(*os.File) error) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		f, err := os.Open(path)
		if errors.Is(err, fs.ErrNotExist) { // a running server has removed it
			return nil
		} else if err != nil {
			return err
		}
		defer f.Close()
		return use(f)
	})
}

// diskBytes returns the space that the files occupy, and the part of it in pages that are not all zeros. The second
// figure leaves out what a server has only reserved.
func (s *server) diskBytes() (occupied, written float64, _ error) {
	const pageSize = 4096
	zeros, buffer := make([]byte, pageSize), make([]byte, 256*pageSize)
	err := eachFile(s.dir, func(f *os.File) error {
		var info unix.Stat_t
		if err := unix.Fstat(int(f.Fd()), &info); err != nil {
			return err
		}
		occupied += float64(info.Blocks * 512)
		for {
			n, err := f.Read(buffer)
			for at := 0; at < n; at += pageSize {
				if page := buffer[at:min(at+pageSize, n)]; !bytes.Equal(page, zeros[:len(page)]) {
					written += pageSize
				}
			}
			if err == io.EOF {
				return nil
			} else if err != nil {
				return err
			}
		}
	})
	return occupied, written, err
}
