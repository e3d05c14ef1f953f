package upgrade

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
)

const (
	// steeredPrefix begins the names of the groups that use the features of format 8, and the ids of their streams.
	steeredPrefix = "job-"
	steeredEvents = 8
	year2020      = "1577836800000"
	year2120      = "4733510400000"
)

// steerGroups leaves groups that are paused, hold a stream, have discarded an event, are in a run, have a changed
// filter, or wait for due times.
func (w *storeWriter) steerGroups() {
	c := e2e.Dial(w.T, w.s.Addr)
	send := func(line string) { c.Must(w.T, strings.Fields(line)...) }
	for _, due := range []string{year2020, year2120} {
		for i := range steeredEvents / 2 {
			send(fmt.Sprintf("EAPPEND job-%d Planned DUE %s", i, due))
		}
	}
	// work takes so many jobs one by one. It parks the first event of the given streams, and acknowledges all others.
	work := func(group string, jobs int, parked ...string) {
		for range jobs {
			events, _ := c.Must(w.T, "EGREAD", group, "worker", "COUNT", "1", "BLOCK", "0").Get("events")
			receipt, _ := events.Elems[0].Get("receipt")
			stream, _ := events.Elems[0].Get("stream_id")
			version, _ := events.Elems[0].Get("stream_version")
			if version.Int == 0 && slices.Contains(parked, stream.Text()) {
				c.Must(w.T, "EGFAIL", group, receipt.Text(), "PARK", "REASON", "no such customer: Zoë")
			} else {
				c.Must(w.T, "EGACK", group, receipt.Text())
			}
		}
	}

	send("EGROUP CREATE job-held PREFIX job- FROM 0")
	work("job-held", steeredEvents-2, "job-0", "job-1")
	send("EGROUP PAUSE job-held")
	w.ok(w.db.DiscardEvents(w.Context(), "job-held", e2e.Collect(w.T, w.db.Parked(w.Context(), "job-held"))[0].Receipt))

	send("EGROUP CREATE job-overtaken PREFIX job- FROM 0 ONPARK OVERTAKE")
	work("job-overtaken", steeredEvents, "job-0")
	send("EGROUP UPDATE job-overtaken PREFIX job- PREFIX task- AFTER 1")
	send("EGROUP PAUSE job-overtaken UNTIL " + year2120)

	send("EGROUP CREATE job-moved PREFIX job- FROM 0")
	work("job-moved", steeredEvents)
	send("EGROUP MOVE job-moved FROM 0 AGAIN fix-1")
	work("job-moved", 3)
	send("EGROUP PAUSE job-moved")

	send("EGROUP CREATE job-due PREFIX job- FROM 0 AFTER DUE")
	work("job-due", 3)
}

func readSteered(t *testing.T, db *client.Client, g client.Group) e2e.SteeredGroup {
	t.Helper()
	state, err := db.GroupState(t.Context(), g.Name)
	if err != nil {
		t.Fatal(err)
	}
	steered := e2e.SteeredGroup{Group: g, Held: state.Held}
	for name, job := range jobStates(t, db, g.Name) {
		steered.States = append(steered.States, name+" "+strings.TrimSpace(job.State+" "+job.Why+job.Reason))
	}
	slices.Sort(steered.States)
	return steered
}

// jobStates returns the state in a group of each event of its streams, by the event's stream and version.
func jobStates(t *testing.T, db *client.Client, group string) map[string]client.JobState {
	t.Helper()
	states := map[string]client.JobState{}
	for i := range steeredEvents / 2 {
		for _, e := range e2e.Collect(t, db.ScanStream(t.Context(), fmt.Sprint(steeredPrefix, i), client.ScanOptions{})) {
			state, err := db.JobState(t.Context(), group, e.ID)
			if err != nil {
				t.Fatal(err)
			}
			states[fmt.Sprint(e.Stream, "/", e.Version)] = state
		}
	}
	return states
}

// resumeSteered resumes the groups, replays their parked events, and acknowledges all jobs that are due. It returns the
// sorted jobs of each group, with their runs.
func resumeSteered(t *testing.T, s *e2e.Server, groups []e2e.SteeredGroup) map[string][]string {
	t.Helper()
	c, db := e2e.Dial(t, s.Addr), e2e.Connect(t, s)
	jobs := map[string][]string{}
	for _, steered := range groups {
		group := steered.Group.Name
		c.Must(t, "EGROUP", "RESUME", group)
		c.Must(t, "EGROUP", "REPLAY", group, "ALL")
		e2e.Eventually(t, "the group "+group+" has finished its jobs", func() bool {
			events, _ := c.Must(t, "EGREAD", group, "worker", "COUNT", "1000").Get("events")
			for _, e := range events.Elems {
				stream, _ := e.Get("stream_id")
				version, _ := e.Get("stream_version")
				run, _ := e.Get("run")
				job := fmt.Sprint(stream.Text(), "/", version.Int, " ", run.Text())
				jobs[group] = append(jobs[group], strings.TrimSpace(job))
				receipt, _ := e.Get("receipt")
				c.Must(t, "EGACK", group, receipt.Text())
			}
			for _, job := range jobStates(t, db, group) {
				if job.State == "waiting" && job.Why != "due" {
					return false
				}
			}
			return true
		})
		slices.Sort(jobs[group])
	}
	return jobs
}
