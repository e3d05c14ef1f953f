package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// A slowDisk is a block device of the program slowdisk.
type slowDisk struct {
	*coprocess
	device string
}

type slowDisks []slowDisk

// startOnSlowDisks starts a cluster whose nodes each have a disk of their own, without a delay yet.
func (t *trial) startOnSlowDisks(ctx context.Context, binary string) (*cluster, slowDisks, error) {
	c := t.newCluster(binary)
	disks := make(slowDisks, t.nodes)
	for i := range disks {
		if err := t.mountSlowDisk(ctx, &disks[i], c.nodeDir(i)); err != nil {
			return nil, nil, fmt.Errorf("%w: a slow disk needs FUSE, a loop device and ext4 (%w)", errSkipped, err)
		}
	}
	t.stops = append(t.stops, func() error {
		c.kill() // before its disks are unmounted
		return nil
	})
	return c, disks, t.start(ctx, c)
}

func (b *bench) mountSlowDisk(ctx context.Context, d *slowDisk, at string) (err error) {
	dir := b.newDir()
	image := dir + ".img"
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.MkdirAll(at, 0o700)); err != nil {
		return err
	}
	// With a journal, one sync of a file could take two of the device.
	if err := runProgram(ctx, "mkfs.ext4", "-q", "-O", "^has_journal", "-N", "8192", image, "16G"); err != nil {
		return err
	}
	b.stops = append(b.stops, func() error { return os.Remove(image) })
	// A real disk does not wait for a core.
	cmd := exec.Command("nice", "-n", "-20", "unshare", "--mount", os.Getenv(isolatedVariable), image, dir)
	if d.coprocess, err = b.startCoprocess(cmd); err != nil {
		return err
	}
	if _, err := fmt.Fscanln(d.out, &d.device); err != nil {
		return fmt.Errorf("slowdisk names no device: %w", err)
	}
	ctx = context.WithoutCancel(ctx) // an interrupt must not leave the device behind
	if err = runProgram(ctx, "mount", "-o", "noatime", d.device, at); err == nil {
		b.stops = append(b.stops, func() error { return runProgram(ctx, "umount", at) })
	}
	return errors.Join(err, runProgram(ctx, "losetup", "--detach", d.device)) // which waits for the last user
}

// delay sets the time of each read and of each sync.
func (all slowDisks) delay(read, sync time.Duration) error {
	for _, d := range all {
		if _, err := fmt.Fprintln(d.in, int64(read), int64(sync)); err != nil {
			return fmt.Errorf("slow down %s: %w", d.device, err)
		}
	}
	return nil
}

// reads returns how many reads the devices have served, or NaN.
func (all slowDisks) reads() float64 { return all.statistic(0) }

// pages returns how many pages of 4 KiB the devices have read, or NaN. The kernel counts sectors of 512 bytes.
func (all slowDisks) pages() float64 { return all.statistic(2) / 8 }

func (all slowDisks) statistic(column int) (sum float64) {
	for _, d := range all {
		var n [3]float64
		line := readProc(filepath.Join("/sys/block", filepath.Base(d.device), "stat"))
		if _, err := fmt.Sscan(line, &n[0], &n[1], &n[2]); err != nil {
			return math.NaN()
		}
		sum += n[column]
	}
	return sum
}
