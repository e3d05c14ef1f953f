package cli

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/core/access"
	"sierradb/core/event"
	"sierradb/node"
	"sierradb/node/tcp"
	"sierradb/node/web"
)

// drainMax is how long clients may take to read their last replies after the first signal. It
// is less than the ten seconds after which container runtimes kill a process.
const drainMax = 5 * time.Second

// sameSignalMax is how long after the first signal another one counts as the same request.
// timeout(1), for example, signals first its child and then the whole process group.
const sameSignalMax = 500 * time.Millisecond

// database is the part of *node.DB that the server uses.
type database interface {
	Report() node.Report
	HandOver(ctx context.Context)
	Removed() <-chan struct{}
	Close() error
}

// server answers clients: see port.
type server interface {
	Open(db database)
	NotReady(ctx context.Context) string
	Stopping()
	Shutdown(ctx context.Context) error
}

// dependencies are what the server needs of its surroundings. Tests replace them.
type dependencies struct {
	open    func(ctx context.Context, dir string, o node.Options) (database, error)
	accept  func(ln net.Listener, o tcp.Options, k *credentials, m *web.Metrics) server
	signals func() <-chan os.Signal  // begins to take requests to stop
	now     func() time.Time         // called when a signal arrives
	files   uint64                   // limit on open files; 0: unknown
	memory  int64                    // of the machine or its cgroup, in bytes; 0: unknown
	drain   time.Duration            // see drainMax
	notify  func(state string) error // tells systemd; nil if that does not listen
	// watchdog is how often systemd wants a sign of life; 0: never.
	watchdog time.Duration
}

// realDependencies returns the dependencies of the real program. It also keeps SIGPIPE from ending the process when
// nobody reads its log.
func realDependencies() dependencies {
	signal.Ignore(syscall.SIGPIPE)
	return dependencies{
		open: func(ctx context.Context, dir string, o node.Options) (database, error) {
			db, err := node.OpenContext(ctx, dir, o)
			if err != nil {
				return nil, err // not db: a nil *node.DB would not be a nil interface
			}
			return db, nil
		},
		accept: openPort,
		signals: func() <-chan os.Signal {
			signals := make(chan os.Signal, 2)
			signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
			return signals
		},
		now:    time.Now,
		files:  openFilesMax(),
		memory: machineMemory(),
		drain:  drainMax,
		notify: systemdNotifier(),

		watchdog: watchdogPeriod(),
	}
}

// serverRun is one run of the server, from start to exit.
type serverRun struct {
	c      *config
	log    *slog.Logger
	deps   dependencies
	memory memoryShares
	files  descriptors
	conns  int // the limit on connections
	ln     net.Listener
	db     database
	srv    server

	archive node.ArchiveStore // nil without backup.to
	isCopy  chan error        // says that another node has refused this one as a copy

	signals    <-chan os.Signal
	stopSignal os.Signal // the first signal; nil until it arrives
	stopTime   time.Time // when it arrived
}

// serve runs the server until a signal or its removal from the cluster, and returns the exit code.
func serve(c *config, log *slog.Logger, m dependencies) int {
	c.keepCounts()
	s := &serverRun{c: c, log: log, deps: m, isCopy: make(chan error, 1)}
	s.memory = c.divideMemory(m.memory)
	running, exit := context.WithCancel(context.Background())
	defer exit()
	go s.answerWatchdog(running)
	begin := time.Now()
	log.Info("sierradb starts", "version", node.Version, "pid", os.Getpid(), "config", cmp.Or(c.File, "none"))
	if runtime.GOOS == "windows" {
		log.Warn("Windows is for development only, and not for production: keep real data on Linux")
	}
	for _, w := range c.Warnings {
		log.Warn(w)
	}
	loops := min(cmp.Or(c.Threads.Loops, tcp.DefaultLoops(cores)), cores)
	s.files = c.countDescriptors(m.files, loops)
	if err := s.files.check(); err != nil {
		log.Error(err.Error())
		return cmdline.ExitError
	}
	if text := c.misplaced(); text != "" {
		log.Error(text)
		return cmdline.ExitError
	}
	if text := doubtful(c.Dir); text != "" {
		log.Warn(text)
	}
	k, err := loadCredentials(c, log)
	if err != nil {
		log.Error(err.Error())
		return cmdline.ExitError
	}
	if s.archive, err = c.openArchive(log); err != nil {
		log.Error(err.Error())
		return cmdline.ExitError
	}
	s.signals = m.signals() // up to here a signal ends the process, also if a file keeps it waiting
	// Listen before touching the directory, so that a wrong address neither costs a recovery
	// nor leaves a new directory behind. Clients that send commands meanwhile get LOADING.
	ln, err := listen(c.Network.ClientAddress)
	if err != nil {
		log.Error(listenError("--client-address", c.Network.ClientAddress, err))
		return cmdline.ExitError
	}
	defer ln.Close()
	s.ln, s.conns = ln, s.connectionLimit()
	if host, port, err := net.SplitHostPort(c.Network.ClientAddress); err == nil && strings.Trim(port, "0") == "" {
		// Other nodes hear which port was chosen.
		_, port, _ = net.SplitHostPort(ln.Addr().String())
		c.Network.ClientAddress = net.JoinHostPort(host, port)
	}
	if !isLoopback(ln.Addr()) {
		c.logAccess(k.users, log)
	}
	metrics := newMetrics(c, k)
	s.srv = m.accept(ln, tcp.Options{
		MaxConnections: s.conns, WriteTimeout: c.Session.OutputTimeout, Logger: log,
		TLS: k.tlsConfig(), TLSOptional: c.TLS.Optional, Trusted: c.trustedNetworks(), Loops: loops,
		TrustedVariable: sync.OnceValue(c.advisedVariable),
	}, k, metrics)
	if code, ok := s.join(); !ok {
		return code
	}
	if code, ok := s.open(k.users, metrics); !ok {
		return code
	}
	s.srv.Open(s.db)
	s.logReady(time.Since(begin))
	statuses := s.watchStatus(running)
	for s.stopSignal == nil {
		select {
		case status := <-statuses:
			s.notifyReady(status)
		case sig := <-s.signals:
			s.handleSignal(sig)
		case err := <-s.isCopy:
			log.Error(err.Error())
			return s.exitCodeFor(err) // a graceful stop would answer clients, and write to the original's archive
		case <-s.db.Removed():
			log.Info("this node was removed from its cluster, and stops: its directory is not used any more. " +
				"If the node was named in ECLUSTER RECOVER, keep the directory: it may have events that the cluster lacks")
			return s.stop()
		}
	}
	log.Info("stopping; another signal stops at once", "signal", s.stopSignal.String())
	return s.stop()
}

// replicaLoops returns how many event loops run the replicas of a cluster. They are those of the clients, if
// threads.loops names a number. Otherwise half of the cores are left to the goroutines of the clients.
func (c *config) replicaLoops() int {
	if c.Threads.Loops > 0 {
		return min(c.Threads.Loops, cores)
	}
	return max(min(cores/2, c.Bucket.Count), 1)
}

// keepCounts leaves the numbers of buckets and partitions to an existing directory, as far as they are not set. Whoever
// opens the directory reports what is wrong with it.
func (c *config) keepCounts() {
	_, id, err := readIdentity(c.Dir)
	if err != nil {
		return
	}
	if !c.isSet("bucket.count") {
		c.Bucket.Count = id.Buckets
	}
	if !c.isSet("partition.count") {
		c.Partition.Count = id.Partitions
	}
}

// handleSignal records a signal and reports whether it asks to stop at once. The first signal
// never does. A later one does, unless it arrives within sameSignalMax of the first.
func (s *serverRun) handleSignal(sig os.Signal) (atOnce bool) {
	now := s.deps.now()
	if s.stopSignal == nil {
		s.stopSignal, s.stopTime = sig, now
		return false
	}
	if after := now.Sub(s.stopTime); after < sameSignalMax {
		s.log.Debug("signal taken for the same as the first", "signal", sig.String(), "after", roundDuration(after))
		return false
	}
	s.log.Warn("stopped at once", "signal", sig.String())
	return true
}

// open opens the database. It returns false and the exit code if that failed or if the process
// should stop now. A first signal takes effect only when the database is open, because recovery
// can't be interrupted, but ends a wait for other nodes; a second signal stops at once.
func (s *serverRun) open(users *access.Users, metrics *web.Metrics) (code int, ok bool) {
	failed := make(chan error, 1)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		var err error
		o := s.c.nodeOptions()
		s.memory.apply(&o)
		o.OpenFiles, o.ReservedFiles = s.files.segments(s.conns), s.files.reserved()
		o.Logger = s.log
		o.Users = users
		o.Meter = metrics
		o.Archive = s.archive
		o.Loops, o.StartLoops = s.c.replicaLoops(), s.files.loops
		o.Connect = s.notifyingOfWait(connectWith(s.c, metrics, s.log, s.isCopy))
		o.ClientAddress = clientAddress(s.ln.Addr())
		if err = cmp.Or(checkRaise(ctx, s.c), s.awaitNoArchive(ctx)); err == nil {
			s.db, err = s.deps.open(ctx, s.c.Dir, o)
		}
		failed <- err
	}()
	for {
		select {
		case err := <-s.isCopy:
			s.log.Error(err.Error())
			return s.exitCodeFor(err), false
		case err := <-failed:
			if s.stopSignal != nil && errors.Is(err, context.Canceled) {
				s.log.Info("stopped before the other nodes were there, or backup.to had answered")
				return cmdline.ExitOK, false
			}
			if err != nil {
				s.log.Error(err.Error() + datadir.AccessAdvice(s.c.Dir, err))
				return s.exitCodeFor(err), false
			}
			s.logOpened()
			return cmdline.ExitOK, true
		case sig := <-s.signals:
			first := s.stopSignal == nil
			if s.handleSignal(sig) {
				return cmdline.ExitError, false
			}
			if first {
				cancel() // other nodes are not waited for
				s.log.Info("will stop when the directory is open; another signal stops at once", "signal", sig.String())
			}
		}
	}
}

// logOpened logs what happened while the database was opened.
func (s *serverRun) logOpened() {
	report := s.db.Report()
	for _, p := range report.Phases {
		attrs := []any{"took", roundDuration(p.Took)}
		if p.Detail != "" {
			attrs = append(attrs, "detail", p.Detail)
		}
		s.log.Info(p.Name, attrs...)
	}
	for _, w := range report.Warnings {
		s.log.Warn(w, "dir", s.c.absDir())
	}
	for i := range report.Holes {
		h := &report.Holes[i]
		s.log.Error("events are lost", "file", h.File, "offset", h.Offset, "reason", h.Reason, "bucket", h.Bucket,
			"entries", h.EntriesText(), "events", h.LostText(), "partitions_unsure", len(h.Unsure))
	}
	for _, err := range report.Damaged {
		if errors.Is(err, event.ErrCorrupt) {
			s.log.Error("a bucket is corrupt and not served", "error", err)
		} else {
			s.log.Error("a bucket can't be opened and is not served", "error", err.Error()+datadir.AccessAdvice(s.c.Dir, err))
		}
	}
}

// logReady logs that the server is ready, with its main settings.
func (s *serverRun) logReady(took time.Duration) {
	r := s.db.Report()
	attrs := []any{"address", s.ln.Addr().String(), "dir", s.c.absDir(),
		"memory", sizeText(s.memory.total), "buckets", r.Buckets, "partitions", r.Partitions, "segment_size",
		sizeText(r.SegmentSize),
		"node_id", r.ID.String(), "took", roundDuration(took)}
	if len(r.Damaged)+len(r.Holes) == 0 {
		s.log.Info("ready for clients", attrs...)
		return
	}
	if len(r.Damaged) > 0 {
		attrs = append(attrs, "buckets_not_served", len(r.Damaged))
	}
	if len(r.Holes) > 0 {
		attrs = append(attrs, "damaged_places", len(r.Holes))
	}
	s.log.Warn("ready for clients, but not all is served", attrs...)
}

// connectionLimit returns limits.connections, or less if the operating system allows too few
// open files: clients must not use up the file descriptors that the database needs.
func (s *serverRun) connectionLimit() int {
	limit := s.c.Limits.Connections
	if most := s.memory.connections; limit > most {
		s.log.Warn("limits.connections is lowered: more could take a quarter of limits.memory", "asked", limit, "used", most)
		limit = most
	}
	most := s.files.connections(s.c.Bucket.Count)
	if s.files.limit == 0 || limit <= most {
		return limit
	}
	s.log.Warn("limits.connections is lowered: the operating system allows too few open files (see ulimit -n)",
		"asked", limit, "used", most, "open_files", s.files.limit)
	return most
}

// stop shuts the server down gracefully, or at once if another signal arrives.
func (s *serverRun) stop() int {
	s.notifyStopping()
	ctx, cancel := context.WithTimeout(context.Background(), s.deps.drain)
	defer cancel()
	closed := make(chan error, 1)
	go func() {
		s.srv.Stopping()
		s.db.HandOver(ctx)
		// A second signal cancels the wait, and has its own line in the log.
		if err := s.srv.Shutdown(ctx); err != nil && ctx.Err() != context.Canceled {
			s.log.Warn("connections were closed before they took all replies", "waited", s.deps.drain.String())
		}
		closed <- s.db.Close()
	}()
	for {
		select {
		case err := <-closed:
			if err != nil {
				s.log.Error("close the directory", "error", err)
				return cmdline.ExitError
			}
			s.log.Info("stopped")
			return cmdline.ExitOK
		case sig := <-s.signals:
			if s.handleSignal(sig) {
				return cmdline.ExitError
			}
		}
	}
}

// roundDuration formats a duration without meaningless digits.
func roundDuration(d time.Duration) string { return d.Round(10 * time.Microsecond).String() }
