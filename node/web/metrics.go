package web

import (
	"cmp"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/fact"
)

// Metrics counts what a node does, as its node.Meter. All else is asked for with each scrape.
type Metrics struct {
	// Cluster is the name that the console shows. It must be set before Serve.
	Cluster string

	registry *prometheus.Registry
	commands *prometheus.Registry // has only duration and errors, which the console asks for often
	events   eventCount
	duration *prometheus.HistogramVec
	errors   *prometheus.CounterVec
	sync     prometheus.Histogram
	expiries prometheus.Counter
	trimmed  prometheus.Counter
	leaders  prometheus.Counter
	repairs  prometheus.Counter
	lost     prometheus.Counter
	messages prometheus.Counter
	bytes    prometheus.Counter
	series   sync.Map // from an outcome to its *series, since finding them by their labels takes longer
}

type outcome struct{ command, code string }

type series struct {
	duration prometheus.Observer
	errors   prometheus.Counter // nil without an error
}

const prefix = "sierradb_"

// durations reach from a read in memory to the timeout of an append.
var durations = []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10}

// NewMetrics returns the metrics of a program with that version.
func NewMetrics(version string) *Metrics {
	m := &Metrics{
		registry: prometheus.NewRegistry(),
		commands: prometheus.NewRegistry(),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: prefix + "command_duration_seconds", Help: "Time from the start of a command to its reply, BLOCK included.",
			Buckets: durations,
		}, []string{"command"}),
		errors: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: prefix + "command_errors_total", Help: "Commands that were answered with an error.",
		}, []string{"command", "code"}),
		sync: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: prefix + "sync_duration_seconds", Help: "Time that the disk took to make writes durable.", Buckets: durations,
		}),
		expiries: prometheus.NewCounter(prometheus.CounterOpts{
			Name: prefix + "expiries_total", Help: "Times that a policy has trimmed events in a bucket that this node led.",
		}),
		trimmed: prometheus.NewCounter(prometheus.CounterOpts{
			Name: prefix + "trimmed_events_total", Help: "Events that ETRIM and retention policies have trimmed via this node.",
		}),
		leaders: prometheus.NewCounter(prometheus.CounterOpts{
			Name: prefix + "leader_changes_total", Help: "Times that this node has become the leader of a bucket.",
		}),
		repairs: prometheus.NewCounter(prometheus.CounterOpts{
			Name: prefix + "repairs_total", Help: "Corrupt places that this node has repaired.",
		}),
		lost: prometheus.NewCounter(prometheus.CounterOpts{
			Name: prefix + "backup_lost_objects_total", Help: "Objects of the archive that this node had to write again.",
		}),
		messages: prometheus.NewCounter(prometheus.CounterOpts{
			Name: prefix + "peer_sent_messages_total", Help: "Messages for other nodes.",
		}),
		bytes: prometheus.NewCounter(prometheus.CounterOpts{
			Name: prefix + "peer_sent_bytes_total", Help: "Bytes of messages for other nodes, without their framing.",
		}),
	}
	build := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: prefix + "build_info", Help: "Always 1.", ConstLabels: prometheus.Labels{"version": version},
	})
	build.Set(1)
	m.registry.MustRegister(m.duration, m.errors, m.sync, m.expiries, m.trimmed, m.leaders, m.repairs, m.lost, build,
		m.messages, m.bytes, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	m.commands.MustRegister(m.duration, m.errors)
	return m
}

// Gauge adds what only the program knows. value is called for each scrape.
func (m *Metrics) Gauge(name, help string, value func() float64) {
	m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: prefix + name, Help: help}, value))
}

// Served counts a command.
func (m *Metrics) Served(c *fact.Served) {
	found, ok := m.series.Load(outcome{c.Command, c.Code})
	if !ok {
		command := cmp.Or(c.Command, "unknown")
		s := &series{duration: m.duration.WithLabelValues(command)}
		if c.Code != "" {
			s.errors = m.errors.WithLabelValues(command, c.Code)
		}
		found, _ = m.series.LoadOrStore(outcome{c.Command, c.Code}, s)
	}
	s := found.(*series)
	s.duration.Observe(time.Duration(c.Took).Seconds())
	if s.errors != nil {
		s.errors.Inc()
	}
}

// Synced counts a sync.
func (m *Metrics) Synced(took time.Duration) { m.sync.Observe(took.Seconds()) }

// Expired counts an expiry.
func (m *Metrics) Expired() { m.expiries.Inc() }

// Trimmed counts events that streams have lost.
func (m *Metrics) Trimmed(events uint64) { m.trimmed.Add(float64(events)) }

// LeaderChanged counts that the node has become the leader of a bucket.
func (m *Metrics) LeaderChanged() { m.leaders.Inc() }

// Repaired counts a repair.
func (m *Metrics) Repaired() { m.repairs.Inc() }

// ArchiveLost counts an object of the archive that had to be written again.
func (m *Metrics) ArchiveLost() { m.lost.Inc() }

// Sent counts messages for other nodes.
func (m *Metrics) Sent(messages []actor.Send) {
	bytes := 0
	for i := range messages {
		bytes += len(messages[i].Body)
	}
	m.messages.Add(float64(len(messages)))
	m.bytes.Add(float64(bytes))
}

// scrapesMax is how many scrapes are answered at a time.
const scrapesMax = 8

func (m *Metrics) handler(node func() Node) http.Handler {
	running := make(chan struct{}, scrapesMax)
	lastLags := new(atomic.Pointer[lags])
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case running <- struct{}{}:
			defer func() { <-running }()
		default:
			http.Error(w, "too many scrapes at once: try again", http.StatusServiceUnavailable)
			return
		}
		state := prometheus.NewRegistry() // for this request, since not every user sees every group
		user := userOf(r, node().Policy().Users)
		state.MustRegister(&stateCollector{node: node, events: &m.events, lastLags: lastLags, user: user})
		promhttp.HandlerFor(prometheus.Gatherers{m.registry, state}, promhttp.HandlerOpts{}).ServeHTTP(w, r)
	})
}

// userOf returns who has sent a request, or nil if the login has been revoked since it was checked.
func userOf(r *http.Request, users *access.Users) *access.User {
	if name, password, given := r.BasicAuth(); given && users != access.Everybody {
		return users.Login(cmp.Or(name, access.DefaultName), password).User
	}
	return users.Anonymous().User
}
