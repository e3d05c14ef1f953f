//go:build linux

// Slowdisk turns the image of a file system into a block device whose reads and syncs take some time. It is a module of
// its own, so that the server does not depend on a FUSE library.
//
//	unshare --mount slowdisk IMAGE EMPTY-DIRECTORY
//
// It prints the path of a loop device. Each line of its input sets the nanoseconds of a read and of a sync, and it ends
// with its input. The device must be mounted in another mount namespace, or else the exit of this process would unmount
// it and wait for its own answers.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// queueDepth is how many requests the device serves at once.
const queueDepth = 128

// A disk is the file behind the loop device.
type disk struct {
	fs.Inode
	image              *os.File
	readTime, syncTime atomic.Int64
}

func (d *disk) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	info, err := d.image.Stat()
	if err == nil {
		out.Size = uint64(info.Size())
	}
	return fs.ToErrno(err)
}

func (d *disk) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO, 0
}

func (d *disk) Read(_ context.Context, _ fs.FileHandle, p []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	time.Sleep(time.Duration(d.readTime.Load()))
	n, err := d.image.ReadAt(p, off)
	return fuse.ReadResultData(p[:n]), fs.ToErrno(err)
}

func (d *disk) Write(_ context.Context, _ fs.FileHandle, p []byte, off int64) (uint32, syscall.Errno) {
	n, err := d.image.WriteAt(p, off)
	return uint32(n), fs.ToErrno(err)
}

// Fsync leaves the image in the page cache, so that the real disk adds no time.
func (d *disk) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	time.Sleep(time.Duration(d.syncTime.Load()))
	return 0
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: slowdisk IMAGE EMPTY-DIRECTORY")
	}
	image, err := os.OpenFile(os.Args[1], os.O_RDWR, 0)
	if err != nil {
		log.Fatal(err)
	}
	d := &disk{image: image}
	if err := d.attach(os.Args[2]); err != nil {
		log.Fatal(err)
	}
	for {
		var readTime, syncTime int64
		if _, err := fmt.Scanln(&readTime, &syncTime); err != nil {
			return
		}
		d.readTime.Store(readTime)
		d.syncTime.Store(syncTime)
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
