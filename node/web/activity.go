package web

import (
	"context"
	"net/http"
	"slices"
	"time"

	"sierradb/core/access"
	"sierradb/core/status"
	"sierradb/node/internal/activity"
)

// appendCommands are those whose time is that of an append.
var appendCommands = []string{"EAPPEND", "EMAPPEND", "ETAPPEND"}

// withActivity lets the pages draw charts from the metrics.
func (m *Metrics) withActivity(node func() Node, pages http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request := activity.Request{
			Cluster: m.Cluster, IsEncrypted: connOf(r).Encrypted(),
			Sample: func(ctx context.Context) (activity.Sample, error) {
				return m.sample(ctx, node(), userOf(r, node().Policy().Users))
			},
		}
		if !isForwarded(r) {
			request.Address = r.Host
		}
		pages.ServeHTTP(w, r.WithContext(activity.With(r.Context(), request)))
	})
}

func (m *Metrics) sample(ctx context.Context, n Node, viewer *access.User) (activity.Sample, error) {
	cluster, _, err := n.State(ctx)
	if err != nil {
		return activity.Sample{}, err
	}
	s := activity.Sample{
		At: time.Now().UnixMilli(), Events: m.events.total(cluster), Errors: make(map[string]uint64),
		AppendBounds: durations, AppendCounts: make([]uint64, len(durations)+1), IsReadOfUser: !viewer.SeesUser(""),
	}
	s.Revision = revisionOf(cluster)
	if metered, ok := n.(meteredNode); ok {
		for _, u := range metered.Usage() {
			if viewer.SeesUser(u.User) {
				s.Read += u.Read
			}
		}
	}
	return s, m.addCommands(&s)
}

// revisionOf sums up how far all replicas have applied their logs. The end of a log would not do, since it moves before
// the commit.
func revisionOf(c *status.Cluster) (sum uint64) {
	for i := range c.Nodes {
		for b := range c.Nodes[i].Buckets {
			state := &c.Nodes[i].Buckets[b]
			sum += state.Applied
		}
	}
	return sum
}

// addCommands fills in the errors and the times of appends.
func (m *Metrics) addCommands(s *activity.Sample) error {
	families, err := m.commands.Gather()
	for _, family := range families {
		for _, series := range family.GetMetric() {
			labels := make(map[string]string)
			for _, pair := range series.GetLabel() {
				labels[pair.GetName()] = pair.GetValue()
			}
			times := series.GetHistogram()
			if times == nil {
				s.Errors[labels["code"]] += uint64(series.GetCounter().GetValue())
			} else if slices.Contains(appendCommands, labels["command"]) {
				for i, bucket := range times.GetBucket() {
					s.AppendCounts[i] += bucket.GetCumulativeCount()
				}
				s.AppendCounts[len(durations)] += times.GetSampleCount()
			}
		}
	}
	return err
}
