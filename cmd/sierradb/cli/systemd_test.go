package cli

import (
	"bytes"
	"regexp"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestLog_Priorities(t *testing.T) {
	for _, format := range []string{"text", "json"} {
		c := mustLoad(t, nil, "--log", "debug", "--set", "log.format="+format)
		c.ToJournal = true
		var out bytes.Buffer
		log := newLogger(c, &out)
		log.Debug("level=ERROR")
		log.Info("two\nlines", "level", "WARN")
		log.Warn("w")
		log.Error("e")
		out.Write(missingLines(c)(1))
		got := regexp.MustCompile(`(?m)^...`).FindAllString(out.String(), -1)
		if !slices.Equal(got, []string{"<7>", "<6>", "<4>", "<3>", "<3>"}) {
			t.Errorf("the log is\n%s", &out)
		}
	}
}

// After a power cut, the first node of a cluster opens its directory, but has no quorum.
func TestSystemd_NodeWithoutQuorumWaits(t *testing.T) {
	at(t)
	s, told := newStage(), make(chan string, 2)
	s.reasons = []string{"no bucket has a leader"}
	s.notify = func(state string) error {
		told <- state
		return nil
	}
	s.start(t)
	if got := await(t, told, "a notification"); got != "READY=1\nSTATUS=waiting: no bucket has a leader" {
		t.Errorf("systemd is told %q", got)
	}
	close(s.removed)
	s.code(t)
}

func TestSystemd_StatusFollowsReadiness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const alone = "no bucket has a leader"
		s := &serverRun{srv: &stage{reasons: []string{alone, alone, "", "", alone}}}
		s.deps.notify = func(string) error { return nil }
		statuses := s.watchStatus(t.Context())
		for _, want := range []string{"waiting: " + alone, "ready for clients", "waiting: " + alone} {
			if got := <-statuses; got != want {
				t.Errorf("the status is %q, want %q", got, want)
			}
		}
		select {
		case got := <-statuses:
			t.Errorf("the status %q is repeated", got)
		case <-time.After(time.Minute):
		}
	})
}

func TestConsole_NamesTheCluster(t *testing.T) {
	if got := newMetrics(mustLoad(t, nil, "--set", "cluster.name=staging"), nil).Cluster; got != "staging" {
		t.Errorf("the console calls the cluster %q", got)
	}
}
