package backup

import (
	"errors"
	"math"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/archive"
)

// Ticks order the events of all buckets, but a tick is no time of day. It advances with the time, though, so a
// point of an archive converts between the two, and so does a transaction with both a tick and a commit time.

const (
	ticksPerMilli = 1_000_000
	// millisMax bounds a span of time that is converted to ticks, so that no sum overflows.
	millisMax = 1 << 41
)

// The reasons why a moment can't be found, beside a [TimeError].
var (
	ErrNoTicks = errors.New("the events have no ticks, which order them across buckets")
	ErrNoEvent = errors.New("no event has this id")
)

// A moment is where all logs end.
type moment struct {
	tick       int64   // the highest one that stays
	time       int64   // the latest commit time of a record that stays
	logOfEvent *oldLog // it has the event before which the logs end, so all its records before that event stay
	tickIsTime bool    // no transaction converts between the two
}

// A reading is a tick and the time of day that go together.
type reading struct{ tick, time int64 }

func (r reading) tickAt(time int64) int64 {
	return r.tick + min(max(time-r.time, -millisMax), millisMax)*ticksPerMilli
}

func (r reading) timeAt(tick int64) int64 { return r.time + (tick-r.tick)/ticksPerMilli }

// findMoment surveys the logs, and converts the time or the event to a moment.
func findMoment(logs []*revision, u *Until) (*moment, error) {
	lowest, highest := int64(math.MaxInt64), int64(0) // of the ticks
	var stored int64                                  // the latest stored time
	m := new(moment)
	points := readingsOf(u.Points)
	for _, r := range logs {
		log := r.source
		err := log.survey(func(_ event.Place, body *segment.Body) {
			stored = max(stored, body.Stored)
			if log.isOwn(body) {
				return
			}
			if body.Tick > 0 {
				lowest, highest = min(lowest, body.Tick), max(highest, body.Tick)
			}
			// Several partitions may have the id, and the logs then end before all of these events.
			for ev := new(event.Event); u.Before != nil && body.Next(ev); {
				if ev.ID == *u.Before && (m.logOfEvent == nil || body.Tick <= m.tick) {
					m.logOfEvent, m.tick = log, body.Tick-1
				}
			}
		})
		if err != nil {
			return nil, err
		}
	}
	switch {
	case u.Before != nil && m.logOfEvent == nil:
		return nil, ErrNoEvent
	case highest == 0 || m.tick < 0:
		return nil, ErrNoTicks
	case u.Before != nil:
		return m, m.findTime(logs, points)
	}
	nearest, err := m.findTick(logs, points, u.Time)
	end := max(stored, nearest.timeAt(highest))
	if len(points) > 0 {
		end = max(end, points[len(points)-1].time)
	}
	switch {
	case err != nil:
		return nil, err
	case m.tick < lowest && u.Time < splitError(logs).Time:
		return nil, splitError(logs)
	case m.tick < lowest:
		return nil, &TimeError{Limit: nearest.timeAt(lowest)}
	case m.tick >= highest && u.Time > end:
		return nil, &TimeError{Late: true, Limit: end}
	}
	return m, nil
}

// findTime gives a time to a moment that is just before an event.
func (m *moment) findTime(logs []*revision, points []reading) error {
	tick := m.tick + 1
	distance := func(r reading) int64 { return r.tick - tick }
	nearest, found, err := nearestReading(logs, distance)
	if !found && len(points) > 0 {
		nearest, found = nearestOf(points, distance), true
	}
	m.time = nearest.timeAt(tick) - 1
	m.tickIsTime = !found
	return err
}

// findTick makes m the moment of a time, and returns the reading by which it has converted that. No transaction with a
// later commit time stays, and each earlier one stays unless a later one has a lower tick.
func (m *moment) findTick(logs []*revision, points []reading, time int64) (reading, error) {
	least, most := int64(0), int64(math.MaxInt64)
	distance := func(r reading) int64 {
		if r.time <= time {
			least = max(least, r.tick)
		} else {
			most = min(most, r.tick-1)
		}
		return r.time - time
	}
	nearest, found, err := nearestReading(logs, distance)
	// Before the first point, the ticks may have jumped at any time.
	if len(points) > 0 && points[0].time <= time {
		nearest, found = nearestOf(points, distance), true
	}
	tick := nearest.tickAt(time)
	if !found {
		tick = min(time, 2*millisMax)*ticksPerMilli + ticksPerMilli - 1
	}
	tick = max(tick, least)
	m.tick = min(tick, most)
	m.time = time - (tick-m.tick)/ticksPerMilli
	m.tickIsTime = !found
	return nearest, err
}

// readingsOf leaves out the points whose writer did not trust its clock.
func readingsOf(points []archive.PointName) (readings []reading) {
	for _, p := range points {
		if p.Time > 0 {
			readings = append(readings, reading{tick: p.Tick, time: p.Time})
		}
	}
	return readings
}

// nearestOf returns the reading with the smallest distance.
func nearestOf(readings []reading, distance func(reading) int64) (nearest reading) {
	least := int64(math.MaxInt64)
	for _, r := range readings {
		if d := distance(r); max(d, -d) < least {
			least, nearest = max(d, -d), r
		}
	}
	return nearest
}

// nearestReading returns the reading with the smallest distance among those of the transactions of clients. It leaves
// out commit times that were corrected, since these are later or earlier than the transaction. If it finds none, it
// returns the reading by which ticks are nanoseconds since 1970, as they are unless a clock was ahead.
func nearestReading(logs []*revision, distance func(reading) int64) (nearest reading, found bool, err error) {
	least := int64(math.MaxInt64)
	for _, r := range logs {
		log := r.source
		err := log.walkBodies(func(at event.Place, _ *segment.Frame, body *segment.Body) error {
			if body == nil || log.isOwn(body) || body.Tick == 0 || body.Stored == 0 || log.timeOf(at, body) != body.Stored {
				return nil
			}
			here := reading{tick: body.Tick, time: body.Stored}
			if d := distance(here); max(d, -d) < least {
				least, nearest = max(d, -d), here
			}
			return nil
		})
		if err != nil {
			return nearest, false, err
		}
	}
	return nearest, least < math.MaxInt64, nil
}
