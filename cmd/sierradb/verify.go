package main

import (
	"sierradb/core"
	"sierradb/core/event"
	"sierradb/core/inspect"
)

var verifyTool = tool{
	name: "verify",
	about: `Read a database from the disk and check every byte that was acknowledged. A server
may use it meanwhile. Nothing is changed.

Usage:
  sierradb verify --dir DIR
`,
	notes: `
Each damaged place is printed with file and offset, and the events that are lost
with partition and sequence. 'sierradb repair' mends what can be mended.
A node of a cluster may have only some buckets: the others are named.
`,
	flags: dirFlag,
	run:   verify,
}

// verified is the result of verify as JSON.
type verified struct {
	Buckets []verifiedBucket `json:"buckets"`
	Damage  []jsonDamage     `json:"damage"`
	Lost    []jsonLost       `json:"lost"`
}

type verifiedBucket struct {
	Bucket   event.BucketID `json:"bucket_id"`
	Copy     string         `json:"copy"`
	Segments int            `json:"segments"`
	Entries  uint64         `json:"entries"`
	Events   uint64         `json:"events"`
	Bytes    int64          `json:"bytes"`
}

func verify(c *toolCall) (int, error) {
	fs, id, err := openStore(c.dir)
	if err != nil {
		return 0, err
	}
	total, err := inspect.Size(fs, id)
	if err != nil {
		return 0, storeError(c.dir, err)
	}
	c.meter.expect(total)
	result := verified{Lost: []jsonLost{}}
	var damage []inspect.Damage
	if _, warnings, err := core.ReadIdentity(fs); err != nil {
		return 0, storeError(c.dir, err)
	} else if len(warnings) > 0 {
		damage = append(damage, inspect.Damage{
			DamageError: event.DamageError{File: "store.state", Reason: "one of two copies is damaged"},
		})
	}
	ofPlaced, err := inspect.VerifyPlaced(fs, id)
	if err != nil {
		return 0, storeError(c.dir, err)
	}
	damage = append(damage, harmless(ofPlaced)...)
	var has holdings
	var events uint64
	var bytes int64
	for b := range id.Buckets {
		r, err := inspect.Verify(fs, id, event.BucketID(b), c.meter.add)
		if err != nil {
			return 0, storeError(c.dir, err)
		}
		damage = append(damage, r.Damage...)
		ofIndex, err := inspect.VerifyIndex(fs, id, event.BucketID(b))
		if err != nil {
			return 0, storeError(c.dir, err)
		}
		damage, has = append(damage, harmless(ofIndex)...), append(has, r.Holding)
		for _, l := range r.Lost {
			result.Lost = append(result.Lost, jsonLost(l))
		}
		events, bytes = events+r.Events, bytes+r.Bytes
		result.Buckets = append(result.Buckets,
			verifiedBucket{r.Bucket, r.Holding.String(), r.Segments, r.Entries, r.Events, r.Bytes})
	}
	code := damageUnless(len(damage) == 0)
	if c.json {
		result.Damage = damageAsJSON(damage)
		return code, c.printJSON(result)
	}
	for i := range damage {
		c.printf("%s", describeDamage(&damage[i]))
	}
	for _, l := range result.Lost {
		if l.First == l.Last {
			c.printf("partition %d: event %d is damaged", l.Partition, l.First)
		} else {
			c.printf("partition %d: events %d to %d are damaged", l.Partition, l.First, l.Last)
		}
	}
	c.printHoldings(has)
	found := "no damage"
	if len(damage) > 0 {
		found = plural(len(damage), "damaged place")
	}
	c.printf("%s, %s, %s: %s", has.count(), plural(events, "event"), bytesText(bytes), found)
	return code, nil
}

// harmless returns the damage of files that no event depends on.
func harmless(files []event.DamageError) (damage []inspect.Damage) {
	for _, d := range files {
		d.Reason += "; nothing is lost: the server makes this file anew"
		damage = append(damage, inspect.Damage{DamageError: d})
	}
	return damage
}
