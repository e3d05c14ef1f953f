package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"sierradb/sim/linear"
)

// judgeCut starts servers on the disks that a power cut has left. They must take appends again, and have all that
// clients were told before the cut. It may run beside other calls of it, and beside the replay.
func (rec *recording) judgeCut(c *powerCut) {
	step := rec.steps[c.step]
	tick := uint64(step.Time.Sub(rec.history.start))
	r := &round{
		options: rec.options, ctx: rec.ctx, seed: rec.seed, dir: c.dir, history: rec.history.until(tick), keys: rec.keys,
	}
	r.connections.Store(rec.connections.Load())
	final, err := r.restart(rec.settings)
	if err == nil {
		for _, events := range final {
			rec.readBack.Add(int64(len(events)))
		}
		err = errors.Join(rec.judgeShown(final, c.step), rec.judgeErased(final, tick))
		for _, op := range r.history.operations {
			if op.Call > tick {
				rec.restoreNames(op.Events)
			}
		}
		r.judge(final)
	}
	if err != nil {
		r.violate("%v", err)
	}
	switch {
	case len(r.violations) > 0 && rec.ctx.Err() == nil:
		moment := "beginning"
		if step.Ends {
			moment = "end"
		}
		rec.violate("%s\n    after a power cut at %s, the %s of %s\n    which left %v in %s",
			strings.Join(r.violations, "\n    "), seconds(tick), moment, step, c.reports, c.dir)
	case !rec.keep:
		os.RemoveAll(c.dir) // if this fails, so does the removal of the recording
	}
}

// restart starts a cluster on the directories in r.dir, and returns what it holds once it takes appends.
func (r *round) restart(settings []string) (final contents, err error) {
	r.cluster, err = newCluster(r.ctx, r.options, r.dir, settings)
	if r.cluster != nil {
		defer r.end()
	}
	if err != nil {
		return nil, err
	}
	if err := r.cluster.whole(r.ctx); err != nil {
		return nil, err
	}
	if _, err := r.awaitAppends(r.ctx, time.Now(), r.cluster.others()); err != nil {
		return nil, err
	}
	final, err = r.agree(r.ctx)
	return final, errors.Join(err, r.cluster.died())
}

// received returns each event that a client or a subscriber has got, as often as they got it.
func (rec *recording) received() (events []linear.Event) {
	for _, op := range rec.history.operations {
		events = append(events, op.Events...)
	}
	for _, s := range rec.subscribers {
		events = append(events, slices.Concat(s.seen...)...)
	}
	return events
}

// judgeShown wants each event that a server had begun to send to a client by a step, in the place that the client was
// told. The history knows neither pushes, nor replies that were on their way.
func (rec *recording) judgeShown(final contents, step int) error {
	there := make(map[string]linear.Event)
	for _, e := range slices.Concat(final...) {
		there[e.ID] = e
	}
	due := make(map[string]bool)
	var lost []string
	for id, shownAt := range rec.shown {
		if shownAt > step {
			continue
		}
		due[id.String()] = true
		if _, found := there[id.String()]; !found {
			lost = append(lost, fmt.Sprintf("%s, sent in line %d of the trace", id, rec.steps[shownAt].Line))
		}
	}
	if len(lost) > 0 {
		return fmt.Errorf("%d of %d events that clients got are lost, such as %s", len(lost), len(due), slices.Min(lost))
	}
	for _, told := range rec.received() {
		if is := there[told.ID]; due[told.ID] && (is.Sequence != told.Sequence || is.Version != told.Version) {
			return fmt.Errorf("a client was sent %+v, and it is %+v", told, is)
		}
	}
	return nil
}

// judgeErased wants the erasures of which clients knew at a tick. It gives the erased events their names back.
func (rec *recording) judgeErased(final contents, tick uint64) error {
	var erased []*erasure
	for _, events := range final {
		erased = append(erased, rec.restoreNames(events)...)
	}
	for id, e := range rec.erased {
		if e.told <= tick && !slices.Contains(erased, e) {
			return fmt.Errorf("a client was told at %s that event %s is erased, and it is not", seconds(e.told), id)
		}
	}
	return nil
}
