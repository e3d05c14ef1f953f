package main

import (
	"encoding/json"
	"iter"
	"strconv"

	"sierradb/client"

	"github.com/jackc/pgx/v5"
	"github.com/redis/rueidis"
)

const pageEntries = 1000

// baseline has the same workloads, written by hand for Redis Streams and PostgreSQL.
type baseline struct{ redis rueidis.Client }

var baselines = map[string]func(*baseline, request){
	"append":         (*baseline).append,
	"append-typed":   (*baseline).append,
	"transaction":    (*baseline).transaction,
	"load":           (*baseline).load,
	"load-snapshots": (*baseline).loadWithSnapshot,
	"decide":         (*baseline).decide,
	"pages":          func(b *baseline, r request) { b.readAll(r, func(rueidis.XRangeEntry) int { return 1 }) },
	"follow":         func(b *baseline, r request) { b.readAll(r, centsOf) },
	"model-simple":   func(b *baseline, r request) { b.catchUp(r, sendBatch) },
	"model-queued":   func(b *baseline, r request) { b.catchUp(r, sendBatch) },
	"model-batched":  func(b *baseline, r request) { b.catchUp(r, changeRows) },
	"model-wait":     (*baseline).appendAndWrite,
	"worker":         func(b *baseline, r request) { b.work(r, func(string) {}) },
	"worker-once":    func(b *baseline, r request) { b.work(r, func(stream string) { b.add("done-" + stream) }) },
	"tags":           (*baseline).find,
}

func connectBaseline(address string) *baseline {
	return &baseline{must(rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{address}}))}
}

func (b *baseline) close() {
	if b != nil {
		b.redis.Close()
	}
}

func centsOf(e rueidis.XRangeEntry) int { return parse([]byte(e.FieldValues["data"])).Cents }

func (b *baseline) xadd(key, id string) rueidis.Completed {
	data := rueidis.BinaryString(must(json.Marshal(sample)))
	return b.redis.B().Xadd().Key(key).Id(id).FieldValue().FieldValue("name", "Ordered").FieldValue("data", data).Build()
}

func (b *baseline) add(key string) int {
	check(b.redis.Do(ctx, b.xadd(key, "*")).Error())
	return 1
}

func (b *baseline) append(r request) { r.measure(b.add) }

func (b *baseline) transaction(r request) {
	r.measure(func(key string) int {
		commands := rueidis.Commands{b.redis.B().Multi().Build()}
		for range transactionEvents {
			commands = append(commands, b.xadd(key, "*"))
		}
		replies := b.redis.DoMulti(ctx, append(commands, b.redis.B().Exec().Build())...)
		return len(must(replies[len(replies)-1].ToArray()))
	})
}

// pages returns the entries that follow a version.
func (b *baseline) pages(key string, version int) iter.Seq[[]rueidis.XRangeEntry] {
	return func(yield func([]rueidis.XRangeEntry) bool) {
		start := strconv.Itoa(version + 1)
		for {
			command := b.redis.B().Xrange().Key(key).Start(start).End("+").Count(pageEntries).Build()
			page := must(b.redis.Do(ctx, command).AsXRange())
			if len(page) == 0 || !yield(page) || len(page) < pageEntries {
				return
			}
			start = "(" + page[len(page)-1].ID
		}
	}
}

// A loaded is the state of a stream at a version, which counts from 1 and is the id of an entry.
type loaded struct{ State, Version int }

func (b *baseline) evolve(key string, l loaded) loaded {
	for page := range b.pages(key, l.Version) {
		for _, e := range page {
			l.State += centsOf(e)
		}
		l.Version += len(page)
	}
	return l
}

func (b *baseline) load(r request) {
	r.measure(func(key string) int { return b.evolve(key, loaded{}).State })
}

func (b *baseline) loadWithSnapshot(r request) {
	r.measure(func(key string) int {
		var snapshot loaded
		saved, err := b.redis.Do(ctx, b.redis.B().Get().Key("snapshot-{"+key+"}").Build()).AsBytes()
		if !rueidis.IsRedisNil(err) {
			check(json.Unmarshal(must(saved, err), &snapshot))
		}
		return b.evolve(key, snapshot).State
	})
}

func (b *baseline) decide(r request) {
	r.measure(func(key string) int {
		for {
			id := strconv.Itoa(b.evolve(key, loaded{}).Version+1) + "-0"
			err := b.redis.Do(ctx, b.xadd(key, id)).Error()
			if _, isRefused := rueidis.IsRedisErr(err); !isRefused {
				check(err)
				return 1
			}
		}
	})
}

func (b *baseline) readAll(r request, valueOf func(rueidis.XRangeEntry) int) {
	r.measure(func(string) (sum int) {
		for page := range b.pages(r.Prefix, 0) {
			for _, e := range page {
				sum += valueOf(e)
			}
		}
		return sum
	})
}

func (b *baseline) find(r request) {
	r.measure(func(tag string) int {
		scan := func(row pgx.CollectableRow) (e client.Event, _ error) {
			var position, version int64
			err := row.Scan(&position, (*[16]byte)(&e.ID), &e.Stream, &version, &e.Name, &e.Time, &e.Payload)
			return e, err
		}
		return len(must(pgx.CollectRows(must(pool().Query(ctx, tagged, tag)), scan)))
	})
}

func (b *baseline) catchUp(r request, apply func(pgx.Tx, []rueidis.XRangeEntry)) {
	r.measureTable(func(int) {
		for page := range b.pages(r.Prefix, 0) {
			tx := must(pool().Begin(ctx))
			apply(tx, page)
			check(tx.Commit(ctx))
		}
	})
}

func sendBatch(tx pgx.Tx, page []rueidis.XRangeEntry) {
	var batch pgx.Batch
	for _, e := range page {
		batch.Queue(upsert, e.FieldValues["stream"], centsOf(e))
	}
	check(tx.SendBatch(ctx, &batch).Close())
}

func changeRows(tx pgx.Tx, page []rueidis.XRangeEntry) {
	var streams []string
	for _, e := range page {
		streams = append(streams, e.FieldValues["stream"])
	}
	changed := loadRows(tx, streams)
	for i, e := range page {
		changed[streams[i]] += centsOf(e)
	}
	saveRows(tx, changed)
}

func (b *baseline) appendAndWrite(r request) {
	r.measureTable(func(i int) {
		b.add(r.stream(i))
		must(pool().Exec(ctx, upsert, r.stream(i), sample.Cents))
	})
}

func (b *baseline) work(r request, work func(stream string)) {
	c := newCrew(r)
	c.measure(func(name string) {
		for {
			read := b.redis.B().Xreadgroup().Group(r.Name, name).Count(10).Streams().Key(r.Prefix).Id(">").Build()
			reply, err := b.redis.Do(ctx, read).AsXRead()
			if rueidis.IsRedisNil(err) {
				return
			}
			var ids []string
			for _, e := range must(reply, err)[r.Prefix] {
				centsOf(e)
				work(e.FieldValues["stream"])
				c.finishJob()
				ids = append(ids, e.ID)
			}
			check(b.redis.Do(ctx, b.redis.B().Xack().Key(r.Prefix).Group(r.Name).Id(ids...).Build()).Error())
		}
	})
}
