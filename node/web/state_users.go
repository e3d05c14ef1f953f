package web

import (
	"github.com/prometheus/client_golang/prometheus"

	"sierradb/core/access"
	"sierradb/internal/base/load"
)

// meteredNode is a Node that counts the work of its users.
type meteredNode interface{ Usage() []load.Usage }

// users reports the usage of the users that the viewer may see.
func (s scrape) users(all []load.Usage, viewer *access.User) {
	for _, u := range all {
		if !viewer.SeesUser(u.User) {
			continue
		}
		counter := func(name, help string, v float64) {
			desc := prometheus.NewDesc(prefix+name, help, []string{"user"}, nil)
			s <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, v, u.User)
		}
		counter("user_work_total", "Work that a user has caused, in the units of rate=.", float64(u.Work))
		counter("user_commands_total", "Commands of a user that were answered.", float64(u.Commands))
		counter("user_appended_events_total", "Events that a user has appended.", float64(u.Appended))
		counter("user_read_events_total", "Events that were read for a user, or for its filters.", float64(u.Read))
		counter("user_received_bytes_total", "Bytes of a user's commands.", float64(u.BytesIn))
		counter("user_sent_bytes_total", "Bytes of the replies and pushes for a user.", float64(u.BytesOut))
		counter("user_delayed_seconds_total", "Time that a user's connections have waited for rate=.", seconds(u.Delayed))
		counter("user_refused_connections_total", "Connections beyond a user's connections=.", float64(u.Refused))
		s.gaugeBy("user", u.User, "user_connections", "Open connections of a user.", float64(u.Connections))
	}
}
