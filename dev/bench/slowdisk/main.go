//go:build linux

// Slowdisk is a block device in memory that behaves like a network volume: each read and write takes some time,
// requests and bytes are rationed, and a flush is free. It is a module of its own, so that the server does not depend
// on a FUSE library.
//
//	unshare --mount slowdisk EMPTY-DIRECTORY
//
// It prints the path of a loop device. Each line of its input sets the nanoseconds of a read and of a write, and the
// requests and the bytes of a second, where 0 means no limit. It ends with its input. The device must be mounted in
// another mount namespace, or else the exit of this process would unmount it and wait for its own answers.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

const (
	diskBytes = 16 << 30
	// queueDepth is how many requests the device serves at once.
	queueDepth = 128
	// requestMax is the most bytes of one request.
	requestMax = 256 << 10
	// burst is for how long the device keeps a ration that nobody has used.
	burst = 20 * time.Millisecond
)

// A ration lets so many units pass in a second, in the order in which they are asked for.
type ration struct {
	perSecond atomic.Int64

	mu   sync.Mutex
	next time.Time // when all units that were asked for have passed
}

// take returns how long some units have to wait.
func (r *ration) take(units int) time.Duration {
	perSecond := r.perSecond.Load()
	if perSecond == 0 {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if earliest := now.Add(-burst); r.next.Before(earliest) {
		r.next = earliest
	}
	r.next = r.next.Add(time.Duration(units) * time.Second / time.Duration(perSecond))
	return max(r.next.Sub(now), 0)
}

// A disk is the file behind the loop device.
type disk struct {
	fs.Inode
	image               *os.File
	readTime, writeTime atomic.Int64
	requests, bytes     ration
}

// wait lets a request take its time.
func (d *disk) wait(size int, nanoseconds int64) {
	queued := max(d.requests.take(1), d.bytes.take(size))
	rest := syscall.NsecToTimespec(int64(queued) + nanoseconds)
	// time.Sleep would round up to a millisecond.
	for rest.Nano() > 0 && syscall.Nanosleep(&rest, &rest) == syscall.EINTR {
	}
}

func (d *disk) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Size = diskBytes
	return 0
}

func (d *disk) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO, 0
}

func (d *disk) Read(_ context.Context, _ fs.FileHandle, p []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	d.wait(len(p), d.readTime.Load())
	n, err := d.image.ReadAt(p, off)
	return fuse.ReadResultData(p[:n]), fs.ToErrno(err)
}

func (d *disk) Write(_ context.Context, _ fs.FileHandle, p []byte, off int64) (uint32, syscall.Errno) {
	d.wait(len(p), d.writeTime.Load())
	n, err := d.image.WriteAt(p, off)
	return uint32(n), fs.ToErrno(err)
}

func (d *disk) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno { return 0 }

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: slowdisk EMPTY-DIRECTORY")
	}
	memory, err := unix.MemfdCreate("slowdisk", unix.MFD_CLOEXEC)
	if err != nil {
		log.Fatal(err)
	}
	d := &disk{image: os.NewFile(uintptr(memory), "image")}
	if err := d.image.Truncate(diskBytes); err != nil {
		log.Fatal(err)
	}
	if err := d.attach(os.Args[1]); err != nil {
		log.Fatal(err)
	}
	for {
		var readTime, writeTime, requests, bytes int64
		if _, err := fmt.Scanln(&readTime, &writeTime, &requests, &bytes); err != nil {
			return
		}
		d.readTime.Store(readTime)
		d.writeTime.Store(writeTime)
		d.requests.perSecond.Store(requests)
		d.bytes.perSecond.Store(bytes)
	}
}

// attach serves the disk as a file in dir, and prints the path of a loop device for it.
func (d *disk) attach(dir string) error {
	const name = "disk"
	root := new(fs.Inode)
	_, err := fs.Mount(dir, root, &fs.Options{
		OnAdd: func(ctx context.Context) {
			root.AddChild(name, root.NewPersistentInode(ctx, d, fs.StableAttr{}), false)
		},
		MountOptions: fuse.MountOptions{
			DirectMountStrict: true, DisableXAttrs: true, MaxBackground: queueDepth, ExtraCapabilities: fuse.CAP_ASYNC_DIO,
			MaxWrite: requestMax,
		},
	})
	if err != nil {
		return fmt.Errorf("mount a FUSE file system: %w", err)
	}
	// Without direct I/O, the device would serve one read at a time.
	losetup := exec.Command("losetup", "--find", "--show", "--direct-io=on", filepath.Join(dir, name))
	losetup.Stdout = os.Stdout
	losetup.Stderr = os.Stderr
	return losetup.Run()
}
