package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
)

// An operation is repeated by one worker. It checks its reply.
type operation func(context.Context) error

// A row is one workload.
type row struct {
	name       string
	workers    int
	ownClients bool // each worker has a client of its own
	units      int  // what one operation adds to the rate: its events, or 1
	count      int  // operations of a worker in a turn; 0: as many as fit into its time
	suits      func(*contestant) bool
	worker     func(c *contestant, s store, worker int) operation
}

func anyone(*contestant) bool       { return true }
func loaders(c *contestant) bool    { return !c.isKafka }
func deciders(c *contestant) bool   { return !c.isKafka && !c.byStream }
func catchersUp(c *contestant) bool { return !c.isEmpty && !c.byTag }

// readRows must run before anything is added to the dataset.
func readRows(d *dataset) []row {
	return []row{
		loadRow(d.short, shortLength, 1), loadRow(d.short, shortLength, 16),
		loadRow(d.long, longLength, 1), loadRow(d.long, longLength, 16),
		catchUpRow(d, "all events", "", false), catchUpRow(d, "all, a position for each", "", true),
		catchUpRow(d, "a type of 9 in 100", commonName, false), catchUpRow(d, "a type of 1 in 1,000", rareName, false),
	}
}

func writeRows(d *dataset) []row {
	separate := appendRow(1, 64)
	separate.name += ", a client each"
	separate.ownClients = true
	return []row{
		cycleRow(d, 1, len(d.courses)/8), cycleRow(d, 16, len(d.courses)/25),
		appendRow(1, 1), appendRow(1, 16), appendRow(1, 64), separate, appendRow(100, 1), appendRow(100, 16),
		variedAppendRow(100, 16, ", random ids", func(r *record, _ int) { r.id = uuid.New() }),
		variedAppendRow(100, 16, ", 10 streams", func(r *record, i int) { r.part = 1 + i%10 }),
	}
}

// freshEntity returns an entity without events. SierraDB spreads streams over its partitions, but a condition on tags
// sees only one, so all writers with tags share it.
func (c *contestant) freshEntity() entity {
	number, key := 1<<24+atomic.AddUint32(&c.entities, 1), school
	if c.byStream {
		number, key = number+1<<30, ""
	}
	return newEntity(key, "order", number)
}

// appendRow has each writer append to an entity of its own, until that has 10 events or more.
func appendRow(batch, writers int) row {
	return variedAppendRow(batch, writers, "", func(*record, int) {})
}

func variedAppendRow(batch, writers int, title string, vary func(r *record, i int)) row {
	return row{
		name: fmt.Sprintf("append %d x%d%s", batch, writers, title), workers: writers, units: batch, suits: anyone,
		worker: func(c *contestant, s store, _ int) operation {
			e, at := c.freshEntity(), mark{}
			records := make([]record, batch)
			return func(ctx context.Context) (err error) {
				if at.count >= 10 {
					e, at = c.freshEntity(), mark{}
				}
				for i := range records {
					records[i] = e.record(at.count+i, "Changed")
					vary(&records[i], i)
				}
				at, err = s.add(ctx, records, at)
				return err
			}
		},
	}
}

// checkCondition shows that a store refuses a stale append, and has stored only the others.
func checkCondition(ctx context.Context, c *contestant) error {
	e := c.freshEntity()
	first, err := c.store.add(ctx, []record{e.record(0, "Changed")}, mark{})
	if err != nil {
		return err
	}
	if _, err := c.store.add(ctx, []record{e.record(1, "Changed")}, first); err != nil {
		return err
	}
	for _, stale := range []mark{{}, first} {
		if _, err := c.store.add(ctx, []record{e.record(9, "Changed")}, stale); !errors.Is(err, errConflict) {
			return fmt.Errorf("a stale append has the result %v", err)
		}
	}
	return loadAndCheck(ctx, c.store.(eventStore), e, 2)
}

func loadRow(entities []entity, length, readers int) row {
	return row{
		name: fmt.Sprintf("load %d x%d", length, readers), workers: readers, units: 1, suits: loaders,
		worker: func(_ *contestant, s store, worker int) operation {
			random := rand.New(rand.NewPCG(uint64(readers), uint64(worker)))
			return func(ctx context.Context) error {
				return loadAndCheck(ctx, s.(eventStore), entities[random.IntN(len(entities))], length)
			}
		},
	}
}

func loadAndCheck(ctx context.Context, s eventStore, e entity, length int) error {
	next := 0
	err := s.load(ctx, e, func(_ string, _ []string, payload []byte) error {
		number, index, err := parsePayload(payload)
		if err == nil && (number != e.number || index != next) {
			return fmt.Errorf("event %d of %s is event %d of entity %d", next, e.id, index, number)
		}
		next++
		return err
	})
	if err == nil && next != length {
		return fmt.Errorf("%s has %d events instead of %d", e.id, next, length)
	}
	return err
}

// cycleRow enrols students in courses. Workers share neither, so there are no conflicts. The number of cycles is
// fixed, or the courses of a faster system would get longer histories.
func cycleRow(d *dataset, workers, count int) row {
	return row{
		name: fmt.Sprintf("cycle x%d", workers), workers: workers, units: 1, count: count, suits: deciders,
		worker: func(c *contestant, s store, worker int) operation {
			if c.courseEvents == nil {
				c.courseEvents = slices.Repeat([]int{shortLength}, len(d.courses))
				c.studentSeats = slices.Repeat([]int{coursesOfStudent}, len(d.students))
			}
			random := rand.New(rand.NewPCG(uint64(workers), uint64(worker)))
			pick := func(n int) int { return random.IntN(n/workers)*workers + worker }
			return func(ctx context.Context) error {
				i, j := pick(len(d.courses)), pick(len(d.students))
				return enrolAndCheck(ctx, s.(eventStore), d.courses[i], d.students[j], &c.courseEvents[i], &c.studentSeats[j])
			}
		},
	}
}

func enrolAndCheck(ctx context.Context, s eventStore, course entity, student string, events, seats *int) error {
	ofCourse, ofStudent := 0, 0
	visit := func(_ string, tags []string, payload []byte) error {
		if slices.Contains(tags, course.tag) {
			ofCourse++
		}
		if slices.Contains(tags, student) {
			ofStudent++
		}
		_, _, err := parsePayload(payload)
		return err
	}
	err := s.enrol(ctx, course, student, visit, func() (record, error) {
		if ofCourse != *events || ofStudent != *seats {
			return record{}, fmt.Errorf("a query has found %d and %d events instead of %d and %d",
				ofCourse, ofStudent, *events, *seats)
		}
		return course.record(ofCourse, "Joined", student), nil
	})
	*events++
	*seats++
	return err
}

func catchUpRow(d *dataset, title, name string, positions bool) row {
	return row{
		name: "catch-up, " + title, workers: 1, units: d.counts[name], count: 1, suits: catchersUp,
		worker: func(_ *contestant, s store, _ int) operation {
			return func(ctx context.Context) error {
				next, count := make([]int, d.entityCount()), 0
				err := s.catchUp(ctx, name, positions, func(found string, _ []string, payload []byte) error {
					number, index, err := parsePayload(payload)
					if err != nil {
						return err
					}
					if int(number) >= len(next) || index < next[number] || name != "" && found != name {
						return fmt.Errorf("event %d of entity %d, a %s, is out of place", index, number, found)
					}
					next[number] = index + 1
					count++
					return nil
				})
				if err == nil && count != d.counts[name] {
					return fmt.Errorf("a read has %d events instead of %d", count, d.counts[name])
				}
				return err
			}
		},
	}
}

// deliveries returns the times from the call of an append until a subscriber has the event, in ms.
func deliveries(ctx context.Context, c *contestant, count int) (times []float64, _ error) {
	const (
		warmUp = 5
		pause  = 4 * time.Millisecond // UmaDB's subscriptions rest for 2 ms after each delivery
	)
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	run, err := c.store.follow(ctx)
	if err != nil {
		return nil, err
	}
	e, at := c.freshEntity(), mark{}
	arrivals, failure := make(chan time.Time, warmUp+count), make(chan error, 1)
	go func() {
		next := 0
		failure <- run(func(_ string, _ []string, payload []byte) error {
			now := time.Now()
			number, index, err := parsePayload(payload)
			if err != nil || number != e.number || index != next {
				return errors.Join(err, fmt.Errorf("a subscriber got event %d of entity %d", index, number))
			}
			next++
			arrivals <- now
			return nil
		})
	}()
	for i := range warmUp + count {
		time.Sleep(pause)
		records, began := []record{e.record(i, "Changed")}, time.Now()
		if at, err = c.store.add(ctx, records, at); err != nil {
			return nil, err
		}
		select {
		case arrived := <-arrivals:
			times = append(times, arrived.Sub(began).Seconds()*1e3)
		case err := <-failure:
			return nil, fmt.Errorf("the subscription has ended: %w", err)
		}
	}
	return times[warmUp:], nil
}
