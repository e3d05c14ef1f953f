package bulk

import (
	"errors"
	"fmt"
	"slices"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// trimsEach is how many streams a record trims, as for a retention policy.
const trimsEach = 128

// Trim adds the records that let each stream begin at [Contents.First] to a loaded store, with a time in milliseconds
// since 1970. The next start applies them, and looks each stream up in every index file. So a server should have run
// since the load, and have merged these files.
func (c *Contents) Trim(fs vfs.FS, now int64) (err error) {
	o := c.storeOptions()
	store, err := core.Open(fs, o)
	if err != nil {
		return fmt.Errorf("open the store: %w", err)
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	firsts := make([][]deletion.First, o.Buckets)
	for s := range c.o.Streams {
		if version := event.Version(c.First(s)); version > 0 {
			key := event.StreamKey{Key: route.KeyOf(c.Stream(s)), ID: c.Stream(s)}
			p := route.PartitionOf(key.Key, partitions)
			b := route.BucketOf(p, o.Buckets)
			firsts[b] = append(firsts[b], deletion.First{Partition: p, Stream: key, Version: version})
		}
	}
	l := &loader{fs: fs, logs: make([]log, o.Buckets)}
	for i := range l.logs {
		if l.logs[i].bucket, err = store.Bucket(event.BucketID(i)); err != nil {
			return err
		}
		if err := l.logs[i].trim(firsts[i], now, o.Rand); err != nil {
			return err
		}
	}
	if err := l.sync(); err != nil {
		return err
	}
	return l.commit()
}

func (l *log) trim(firsts []deletion.First, now int64, chance *actor.Rand) error {
	sequence := l.bucket.NextSequence(partitions)
	version, err := l.bucket.NextVersion(partitions, deletion.Stream)
	for some := range slices.Chunk(firsts, trimsEach) {
		if err != nil {
			break
		}
		txn := (&deletion.Record{Kind: deletion.Trim, Firsts: some}).Transaction(partitions)
		txn.ID = event.NewID(chance, now, txn.Key)
		at := []event.Assigned{{ID: txn.ID, Version: version, Timestamp: now}}
		err = l.add(segment.CommitTime{Stored: now}, &txn, sequence, at)
		sequence++
		version++
	}
	return err
}
