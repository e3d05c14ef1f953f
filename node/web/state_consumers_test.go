package web

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/status"
)

// manyReaders is a node with more named consumers than a scrape takes, and a stuck one that is not connected.
type manyReaders struct{ Node }

func (manyReaders) Consumers(context.Context) (connected, reconnecting []status.Client, err error) {
	for i := range 2 * readersMax {
		connected = append(connected, status.Client{User: "shop", Name: fmt.Sprint("pod-", i), Behind: 500})
	}
	return connected, []status.Client{{User: "hr", Name: "layoffs", Behind: 83, Stalled: 7 * actor.Second}}, nil
}

func (manyReaders) Failures(context.Context) (all []status.Failure, err error) {
	for i := range readersMax {
		all = append(all, status.Failure{User: "shop", Name: fmt.Sprint("pod-", i), Code: status.Incomplete})
	}
	oldest := status.Failure{User: "hr", Name: "layoffs", Code: status.Stuck, Error: "KeyError", Lasted: 9 * actor.Second}
	return append(all, oldest), nil
}

func TestMetrics_StuckReaderAmongMany(t *testing.T) {
	s := newSite(t, "monitor #\nshop # read=shop-*\n")
	s.Open(manyReaders{s.db})
	text := s.get(200, "/metrics", as("monitor:pw"))
	for _, line := range []string{
		`reader_lag_events{name="layoffs",user="hr"} 83`, `reader_stalled_seconds{name="layoffs",user="hr"} 7`,
		`consumer_lag_events{user="hr"} 83`, `reader_failed_seconds{code="STUCK",name="layoffs",user="hr"} 9`,
	} {
		if !strings.Contains(text, prefix+line+"\n") {
			t.Errorf("the metrics lack %s", line)
		}
	}
	for _, metric := range []string{"reader_lag_events{", "reader_failed_seconds{"} {
		if n := strings.Count(text, metric); n != readersMax {
			t.Errorf("the metrics have %d of %s", n, metric)
		}
	}
	text = s.get(200, "/metrics", as("shop:pw"))
	if strings.Contains(text, "layoffs") || !strings.Contains(text, "pod-") {
		t.Error("a tenant must see its own readers, and no others")
	}
}
