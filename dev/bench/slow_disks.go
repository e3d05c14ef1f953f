package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A diskModel says how a slow disk behaves. A limit of 0 is none.
type diskModel struct {
	format          []string // the command that makes its file system
	read, write     time.Duration
	requests, bytes int // of a second
}

var (
	// slowReads delays only reads.
	slowReads = diskModel{format: []string{"mkfs.ext4", "-q", "-O", "^has_journal", "-N", "8192"}, read: time.Millisecond}
	// networkVolume has the limits of a cloud's default volume. FUSE and the loop device add some 0.4 ms to a request.
	networkVolume = diskModel{format: []string{"mkfs.xfs", "-q"},
		read: 800 * time.Microsecond, write: 800 * time.Microsecond, requests: 3000, bytes: 125 << 20}
)

// A slowDisk is a block device of the program slowdisk, with a mounted file system.
type slowDisk struct {
	*coprocess
	model  diskModel
	device string
}

type slowDisks []slowDisk

// startOnSlowDisks starts a cluster whose nodes each have a disk of their own, without a delay yet.
func (t *trial) startOnSlowDisks(ctx context.Context, c *cluster, model diskModel) (slowDisks, error) {
	disks, err := t.mountUnder(ctx, c, t.nodes, model)
	if err != nil {
		return nil, err
	}
	return disks, t.start(ctx, c)
}

// mountUnder mounts a disk for each of the first nodes of a cluster that has not started yet.
func (b *bench) mountUnder(ctx context.Context, c *cluster, nodes int, model diskModel) (disks slowDisks, _ error) {
	for i := range nodes {
		d, err := b.mountSlowDisk(ctx, model, c.nodeDir(i))
		if err != nil {
			return nil, fmt.Errorf("%w: a slow disk needs FUSE, a loop device and %s (%w)", errSkipped, model.format[0], err)
		}
		disks = append(disks, d)
	}
	b.stops = append(b.stops, func() error {
		c.kill() // before its disks are unmounted
		return nil
	})
	return disks, nil
}

// startPostgresOn starts PostgreSQL on a slow disk, without a delay yet.
func (b *bench) startPostgresOn(ctx context.Context, model diskModel) (*postgres, slowDisks, error) {
	dir := b.dir + "-disk" // PostgreSQL's user can't enter the directory of the run
	b.stops = append(b.stops, func() error { return os.Remove(dir) })
	d, err := b.mountSlowDisk(ctx, model, dir)
	if err != nil {
		return nil, nil, err
	}
	pg, err := b.startPostgresIn(ctx, dir)
	return pg, slowDisks{d}, err
}

func (b *bench) mountSlowDisk(ctx context.Context, model diskModel, at string) (d slowDisk, err error) {
	d.model = model
	dir := b.newDir()
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.MkdirAll(at, 0o700)); err != nil {
		return d, err
	}
	// A real disk does not wait for a core.
	cmd := exec.Command("nice", "-n", "-20", "unshare", "--mount", os.Getenv(isolatedVariable), dir)
	if d.coprocess, err = b.startCoprocess(cmd); err != nil {
		return d, err
	}
	if _, err := fmt.Fscanln(d.out, &d.device); err != nil {
		return d, fmt.Errorf("slowdisk names no device: %w", err)
	}
	ctx = context.WithoutCancel(ctx) // an interrupt must not leave the device behind
	if err = runProgram(ctx, slices.Concat(model.format, []string{d.device})...); err == nil {
		err = runProgram(ctx, "mount", "-o", "noatime", d.device, at)
	}
	if err == nil {
		b.stops = append(b.stops, func() error {
			return errors.Join(d.behave(diskModel{}), runProgram(ctx, "umount", at))
		})
	}
	return d, errors.Join(err, runProgram(ctx, "losetup", "--detach", d.device)) // which waits for the last user
}

func (d slowDisk) behave(as diskModel) error {
	if _, err := fmt.Fprintln(d.in, int64(as.read), int64(as.write), as.requests, as.bytes); err != nil {
		return fmt.Errorf("set the speed of %s: %w", d.device, err)
	}
	return nil
}

// slowDown lets the disks behave as their model says.
func (all slowDisks) slowDown() (err error) {
	for _, d := range all {
		err = errors.Join(err, d.behave(d.model))
	}
	return err
}

// speedUp ends all delays.
func (all slowDisks) speedUp() (err error) {
	for _, d := range all {
		err = errors.Join(err, d.behave(diskModel{}))
	}
	return err
}

// reads returns how many reads the devices have served, or NaN.
func (all slowDisks) reads() float64 { return all.statistic(0) }

// pages returns how many pages of 4 KiB the devices have read, or NaN. The kernel counts sectors of 512 bytes.
func (all slowDisks) pages() float64 { return all.statistic(2) / 8 }

// written returns how many bytes the devices have written, or NaN.
func (all slowDisks) written() float64 { return all.statistic(6) * 512 }

func (all slowDisks) statistic(column int) (sum float64) {
	for _, d := range all {
		columns := strings.Fields(readProc(filepath.Join("/sys/block", filepath.Base(d.device), "stat")))
		if column >= len(columns) {
			return math.NaN()
		}
		n, err := strconv.ParseFloat(columns[column], 64)
		if err != nil {
			return math.NaN()
		}
		sum += n
	}
	return sum
}
