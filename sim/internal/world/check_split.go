package world

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/sim/internal/model"
	"sierradb/vfs"
)

// An operator splits the buckets of a restored store, whose readers and workers have stopped halfway. A server on the
// result must then give them exactly what a server on the source would.

// splitCheck is the state of that check.
type splitCheck struct {
	*revisionCheck
	wall     int64
	readers  []splitReader
	promises []splitPromise
}

// A splitReader is a stored position, with the read that has returned it.
type splitReader struct {
	read     []string
	position string
}

func (r splitReader) next(s *sideServer, count int) *resp3.Value {
	return s.do(slices.Concat(r.read, []string{"FROM", r.position, "COUNT", strconv.Itoa(count)})...)
}

// checkSplit splits once or twice, as far as there are partitions for that.
func (c *revisionCheck) checkSplit() *model.Violation {
	buckets, partitions := c.Knobs.Buckets, c.Model.PartitionCount
	if 2*buckets > partitions {
		return nil
	}
	s := &splitCheck{revisionCheck: c, wall: max(c.Time.LatestTime(), 1)}
	disk, err := s.restore(c.sources, backup.PlanOptions{})
	for round := 0; round < 2 && 2*buckets <= partitions && err == nil && !c.Over(); round++ {
		buckets *= c.rand.Range(2, min(partitions/buckets, 4))
		source := s.useHalfway(disk)
		if disk, err = s.restore([]backup.Source{{FS: source}}, backup.PlanOptions{Buckets: buckets}); err == nil {
			c.Checked("D6 split")
			err = cmp.Or(s.compareLogs(source, disk), s.compareServers(source, disk.Clone()), s.checkDeletions(disk.Clone()))
		}
	}
	if err != nil && !c.Over() {
		return model.Violated("D6 split", "a split into %d buckets: %v", buckets, err)
	}
	return nil
}

func (c *splitCheck) restore(from []backup.Source, o backup.PlanOptions) (*vfs.Mem, error) {
	o.Now = c.wall
	p, err := backup.NewPlan(from, o)
	if err != nil {
		return nil, err
	}
	return restoreToDisk(p, c.rand)
}

// useHalfway lets readers and a worker do a part of their work, and returns the store afterwards.
func (c *splitCheck) useHalfway(disk *vfs.Mem) *vfs.Mem {
	s := c.startSideServer("the server before a split", disk, c.rand.Uint64(), c.wall, paused)
	defer s.sched.Close()
	const stream = "before-split"
	appended := s.do("EMAPPEND", "WITHPOSITION", "{"+stream+"}", stream, "First", stream, "Second")
	s.do("EAPPEND", stream, "Third")
	all := []string{"EPREAD", "*"}
	c.readers = append(c.readers, splitReader{[]string{"EREAD", stream}, FieldText(appended, "position")},
		splitReader{all, FieldText(splitReader{all, "LATEST"}.next(s, 0), "position")})
	for _, read := range [][]string{all, {"EPREAD", "*", "PREFIX", "s1"}, {"EPREAD", "*", "PREFIX", stream}} {
		page := splitReader{read, "0"}.next(s, 1+c.rand.Intn(200))
		if events := FieldList(page, "events"); len(events) > 0 {
			page = &events[c.rand.Intn(len(events))]
		}
		c.readers = append(c.readers, splitReader{read, FieldText(page, "position")})
	}
	c.makePromises(s)
	if c.rand.Chance(3, 4) { // otherwise some logs may have no commit times
		c.workHalfway(s)
		c.leaveJobs(s)
	}
	s.pass(2 * actor.Second) // groups save their progress
	c.wall = s.process.Wall()
	return disk.Clone()
}

// halfwayGroup is the group of workHalfway.
const halfwayGroup = "halfway"

// workHalfway leaves jobs that are done, leased, delayed, parked, erased, discarded and replayed. It may pause the
// group.
func (c *splitCheck) workHalfway(s *sideServer) {
	s.do("EGROUP", "CREATE", halfwayGroup, "FROM", "0")
	for range 16 {
		for _, job := range FieldList(s.do("EGREAD", halfwayGroup, "worker", "COUNT", "1", "BLOCK", "50"), "events") {
			switch receipt := FieldText(&job, "receipt"); c.rand.Intn(8) {
			case 0:
			case 1:
				s.do("EGFAIL", halfwayGroup, receipt, "DELAY", "3600000")
			case 2, 3, 4:
				s.do("EGFAIL", halfwayGroup, receipt, "PARK", "REASON", "because of "+receipt)
			default:
				s.do("EGACK", halfwayGroup, receipt)
			}
		}
	}
	s.pass(actor.Second)
	for _, job := range FieldList(s.do("EGROUP", "PARKED", halfwayGroup), "events") {
		switch c.rand.Intn(5) {
		case 0:
			s.do("EERASE", FieldText(&job, "event_id"))
		case 1, 2:
			s.do("EGROUP", Choose(c.rand, "DISCARD", "REPLAY"), halfwayGroup, FieldText(&job, "receipt"))
		}
	}
	if c.rand.Chance(1, 3) {
		s.do("EGROUP", "PAUSE", halfwayGroup)
	}
}

const (
	// jobsGroup is the group of leaveJobs, whose pending jobs are due jobsWait after their append.
	jobsGroup = "split-jobs"
	jobsWait  = 6 * actor.Second
)

// leaveJobs leaves a group with AFTER DUE whose jobs are done, overdue and pending, in a third of the runs.
func (c *splitCheck) leaveJobs(s *sideServer) {
	if c.Plan.Seed%3 != 0 {
		return
	}
	now := s.process.Wall()
	s.do("EGROUP", "CREATE", jobsGroup, "PREFIX", "job-", "FROM", "0", "AFTER", "DUE", "FORCE")
	for i := range int64(12) {
		due := now - i + i%2*int64(jobsWait/actor.Millisecond)
		s.do("EAPPEND", fmt.Sprintf("job-%d-%d", now, i), "Run", "DUE", strconv.FormatInt(due, 10))
	}
	for _, job := range FieldList(s.do("EGREAD", jobsGroup, "worker", "COUNT", "3", "BLOCK", "50"), "events") {
		s.do("EGACK", jobsGroup, FieldText(&job, "receipt"))
	}
}

func (c *splitCheck) compareServers(source, result *vfs.Mem) error {
	old := c.startSideServer("the server on the source of a split", source, c.rand.Uint64(), c.wall, paused)
	defer old.sched.Close()
	split := c.startSideServer("the server after a split", result, c.rand.Uint64(), c.wall, paused)
	defer split.sched.Close()
	for _, r := range c.readers {
		want, oldErr := readOn(old, r)
		got, err := readOn(split, r)
		if err = cmp.Or(oldErr, err, compareLines(got, want)); err != nil {
			return fmt.Errorf("%q from %s: %w", r.read, r.position, err)
		}
	}
	if err := cmp.Or(c.checkUnproved(old, split), c.checkRetries(split)); err != nil {
		return err
	}
	for _, g := range old.do("EGROUP", "LIST").Elems {
		name := FieldText(&g, "group")
		hasTimers := Field64(&g, "after_ms") > 0 // compareLogs judges them by their commit times
		hasTimers = hasTimers || FieldBool(&g, "after_due") && name != jobsGroup
		if err := compareLines(finishGroup(split, name, hasTimers), finishGroup(old, name, hasTimers)); err != nil {
			return fmt.Errorf("group %s: %w", name, err)
		}
	}
	return nil
}

// checkUnproved tries positions that are ahead of the source, and of another history.
func (c *splitCheck) checkUnproved(old, split *sideServer) error {
	ahead := splitReader{[]string{"EPREAD", "*"}, "LATEST"} // the start has added an entry to each log
	newEnd := FieldText(ahead.next(split, 0), "position")
	ahead.position = FieldText(ahead.next(old, 0), "position")
	foreign := c.readers[1]
	at, err := event.ParsePosition([]byte(foreign.position), c.Knobs.Buckets, c.Model.PartitionCount)
	if err != nil {
		return err
	}
	for b := range at.Places {
		at.Places[b].CRC++
	}
	foreign.position = at.String()
	for _, r := range []splitReader{ahead, foreign} {
		if reply := r.next(split, 1); ErrorCode(*reply) != "WRONGPOS" {
			return fmt.Errorf("the position %s, which the source lacks, gets %v", r.position, reply)
		}
	}
	if _, err := event.Reached(newEnd, c.readers[0].position); !errors.Is(err, event.ErrWrongPosition) {
		return errors.New("clients compare old places with new ones")
	}
	return nil
}

// readOn describes the events behind a position.
func readOn(s *sideServer, r splitReader) (lines []string, _ error) {
	for count := 3; ; count = 1000 {
		page := r.next(s, count)
		if page.Kind == resp3.KindError {
			return nil, fmt.Errorf("%s answers %s", s.name, page.Str)
		}
		lines = describeEvents(lines, "event", page)
		r.position = FieldText(page, "position")
		if !FieldBool(page, "has_more") {
			return lines, nil
		}
	}
}

// finishGroup describes the parked jobs of a group, and those that it hands out before and after its delays end.
func finishGroup(s *sideServer, name string, onlyParked bool) (lines []string) {
	finish := func(kind string) {
		for {
			page := s.do("EGREAD", name, "worker", "COUNT", "1000", "BLOCK", "200")
			lines = describeEvents(lines, kind, page)
			var receipts []string
			for _, job := range FieldList(page, "events") {
				receipts = append(receipts, FieldText(&job, "receipt"))
			}
			if len(receipts) == 0 {
				return
			}
			s.do(append([]string{"EGACK", name}, receipts...)...)
		}
	}
	for from, more := uint64(0), true; more; {
		page := s.do("EGROUP", "PARKED", name, "FROM", strconv.FormatUint(from, 10))
		lines = describeEvents(lines, "parked job", page)
		from, more = Field64(page, "next"), FieldBool(page, "has_more")
	}
	if onlyParked {
		return lines
	}
	if name == halfwayGroup { // the delays of other groups may end at any moment
		finish("job before the delays")
	}
	if name == jobsGroup {
		s.pass(jobsWait)
	}
	s.do("EGROUP", "RESUME", name)
	s.do("EGROUP", "RETRY", name, "ALL")
	finish("job")
	s.do("EGROUP", "REPLAY", name, "ALL")
	finish("job after a replay")
	return lines
}

func describeEvents(lines []string, kind string, page *resp3.Value) []string {
	if page.Kind == resp3.KindError {
		return append(lines, ErrorCode(*page))
	}
	for _, ev := range FieldList(page, "events") {
		lines = append(lines, fmt.Sprintf("%s %d:%d %s, tries %d %s %s %s", kind, Field64(&ev, "partition_id"),
			Field64(&ev, "partition_sequence"), FieldText(&ev, "event_name"), Field64(&ev, "tries"),
			FieldText(&ev, "cause"), FieldText(&ev, "reason"), FieldText(&ev, "run")))
	}
	return lines
}

// compareLines ignores the order, which checkRebucket judges by the ticks.
func compareLines(got, want []string) error {
	slices.Sort(got)
	slices.Sort(want)
	for len(got) > 0 && len(want) > 0 && got[0] == want[0] {
		got, want = got[1:], want[1:]
	}
	if len(got)+len(want) == 0 {
		return nil
	}
	return fmt.Errorf("the new server gives %q, and the old one %q", got[:min(len(got), 2)], want[:min(len(want), 2)])
}

// A loggedEvent is an event with the mark of its frame, and the time from which its age and its timers count.
type loggedEvent struct {
	event.Event
	at   deletion.Mark
	time int64
	tick int64
}

// readEvents returns all events of a store. Those of a log without commit times count as stored now.
func (c *splitCheck) readEvents(disk *vfs.Mem) (all []loggedEvent, byRef map[event.Ref]loggedEvent, _ error) {
	logs, err := openRestored(disk.Clone())
	byRef = make(map[event.Ref]loggedEvent)
	for _, log := range logs {
		var timeline deletion.Timeline
		var events []loggedEvent
		for _, f := range log.frames {
			for _, ev := range f.events() {
				head, _ := segment.DecodeHead(f.entry.Index, f.entry.Data) // the walk has decoded it
				if event.IsOwn(ev.Partition, c.Model.PartitionCount) && deletion.IsRecord(&ev) {
					timeline = timeline.With(deletion.Decode(&ev).Kind, f.at, head.Stored)
				}
				events = append(events, loggedEvent{ev, f.at, head.Stored, head.Tick})
			}
		}
		next := c.wall
		for _, ev := range slices.Backward(events) {
			next = cmp.Or(timeline.Time(ev.at, ev.time), next)
			ev.time = next
			all = append(all, ev)
			byRef[event.Ref{Partition: ev.Partition, Sequence: ev.Sequence}] = ev
		}
	}
	return all, byRef, err
}

// compareLogs checks what no command shows at once: commit times, the subjects of reasons, and a restore to a moment.
func (c *splitCheck) compareLogs(source, result *vfs.Mem) error {
	_, before, oldErr := c.readEvents(source)
	events, after, err := c.readEvents(result)
	if err = cmp.Or(oldErr, err); err != nil {
		return err
	}
	var last loggedEvent
	for _, ev := range events {
		ref := event.Ref{Partition: ev.Partition, Sequence: ev.Sequence}
		switch isOwn := event.IsOwn(ev.Partition, c.Model.PartitionCount); {
		case isOwn && deletion.IsReason(ev.Stream):
			subject, _ := deletion.DecodeSubject(ev.Metadata)
			if of := after[event.Ref(subject.Numbered)]; of.at != subject.At || of.Fate != event.Kept {
				return fmt.Errorf("no deletion of %v would reach its reason", subject.Numbered)
			}
		case isOwn:
		case ev.time != before[ref].time:
			return fmt.Errorf("%v counts as stored at %d, expected %d", ref, ev.time, before[ref].time)
		case ev.tick > last.tick:
			last = ev
		}
	}
	_, err = c.restore([]backup.Source{{FS: result}}, backup.PlanOptions{Until: &backup.Until{Before: &last.ID}})
	if _, isRefused := errors.AsType[*backup.SplitError](err); !isRefused {
		return fmt.Errorf("a restore to before the last event is not refused for the split: %v", err)
	}
	return nil
}
