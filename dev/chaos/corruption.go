package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"sierradb/internal/testkit/servertest"
)

// corrupt kills a node and corrupts its files: a few sectors, a file, or all files of a bucket. It must repair them
// from the others when it starts. Before, all replicas must be whole, since two corrupt replicas of three can be a
// loss.
func corrupt(r *round, node int) ([]int, error) {
	if r.cluster.disk != nil && node == len(r.cluster.servers)-1 {
		return nil, errSkipped // its disk is not to be seen from here
	}
	if err := r.cluster.whole(r.ctx); err != nil {
		return nil, err
	}
	s := r.cluster.servers[node]
	state, err := servertest.Survey(s.client)
	if err != nil {
		return nil, err
	}
	var held []int
	for b := range state.Buckets {
		if slices.Contains(state.Buckets[b].Replicas, servertest.Replica{Node: node, State: "ok"}) {
			held = append(held, b)
		}
	}
	if len(held) == 0 || r.fragile {
		return nil, errSkipped
	}
	s.kill()
	dir := filepath.Join(s.dir, "buckets", fmt.Sprintf("%05d", pick(r.rand, held)))
	files, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil || len(files) == 0 { // the replica has just moved away
		return r.cluster.others(node), err
	}
	file := files[r.rand.IntN(len(files))]
	switch r.rand.IntN(6) {
	case 0:
		r.history.note("all files of %s are lost", dir)
		for _, file := range files {
			err = errors.Join(err, os.Remove(file))
		}
	case 1:
		r.history.note("%s is lost", file)
		err = os.Remove(file)
	default:
		err = r.overwrite(file)
	}
	return r.cluster.others(node), err
}

// overwrite puts zeros or random bytes in place of some sectors.
func (r *round) overwrite(file string) error {
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil && info.Size() > 0 {
		b := make([]byte, 512<<r.rand.IntN(6))
		if r.rand.IntN(2) == 0 {
			for i := range b {
				b[i] = byte(r.rand.Uint32())
			}
		}
		off := r.rand.Int64N(info.Size()) / 512 * 512
		b = b[:min(int64(len(b)), info.Size()-off)]
		r.history.note("%d bytes at %d of %s are damaged", len(b), off, file)
		_, err = f.WriteAt(b, off)
	}
	return errors.Join(err, f.Close())
}
