package cli

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/node/tcp"
	"sierradb/node/web"
)

// temporarySegmentBytes holds the largest transaction that the default limits allow. It is no larger, because a store
// with deletions reserves a whole segment on the disk.
const temporarySegmentBytes = 72 << 20

// temporaryDefaults returns the defaults that --temporary changes.
func temporaryDefaults() []entry {
	from := origin{source: byDefault, name: "--temporary"}
	return []entry{
		{keyNamed("network.client_address"), rawText("127.0.0.1:0"), from},
		{keyNamed("segment.size_bytes"), rawText(sizeText(temporarySegmentBytes)), from},
	}
}

// refuseLasting reports the settings that speak of a lasting database. A temporary server must neither be mistaken for
// one, nor reach its cluster or its archive.
func refuseLasting(entries []entry) (problems []problem) {
	for _, e := range entries {
		if slices.Contains([]string{"dir", "existing", "network.cluster_address", "network.mdns"}, e.key.name) ||
			slices.Contains([]string{"node", "cluster", "replication", "backup"}, e.key.section()) {
			problems = append(problems, problem{e.from, e.key.name + " can't be set with --temporary, which runs a " +
				"single server on a new directory and deletes its events: leave one of them out"})
		}
	}
	return problems
}

// serveTemporary runs the server on a new directory until stdin ends or a signal arrives, and then deletes the
// directory. It prints the server's address when that is ready.
func serveTemporary(c *config, log *slog.Logger, m dependencies, stdin io.Reader, stdout io.Writer) (code int) {
	signals := withEndOf(stdin, m.signals()) // from here on no signal can leave the directory behind
	m.signals = func() <-chan os.Signal { return signals }
	m.notify = nil // the socket is that of a service which runs tests
	accept := m.accept
	m.accept = func(ln net.Listener, o tcp.Options, k *credentials, metrics *web.Metrics) server {
		return announcingServer{accept(ln, o, k, metrics), ln.Addr(), stdout}
	}
	dir, err := os.MkdirTemp("", "sierradb-temporary-")
	if err != nil {
		log.Error("--temporary can't create its directory; set TMPDIR to a writable one: " + err.Error() +
			datadir.AccessAdvice(os.TempDir(), err))
		return cmdline.ExitError
	}
	defer func() {
		if err := os.RemoveAll(dir); err != nil {
			log.Error("delete the temporary directory", "error", err)
			code = cmdline.ExitError
		}
	}()
	c.Dir = dir
	c.origins["dir"] = origin{name: "--temporary"}
	log.Info("this server is temporary: it stops and deletes its events when its standard input closes")
	return serve(c, log, m)
}

// endOfInput asks the server to stop, as a signal does.
type endOfInput struct{}

func (endOfInput) Signal()        {}
func (endOfInput) String() string { return "end of standard input" }

// withEndOf passes signals on, and adds the end of a reader unless a signal came first. Otherwise it would count as a
// second signal, which stops the server at once.
func withEndOf(r io.Reader, signals <-chan os.Signal) <-chan os.Signal {
	ended := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, r) // an error is an end, too
		close(ended)
	}()
	all := make(chan os.Signal)
	go func() {
		select {
		case <-ended:
			all <- endOfInput{}
		case sig := <-signals:
			all <- sig
		}
		for sig := range signals {
			all <- sig
		}
	}()
	return all
}

// announcingServer prints its address when it begins to serve.
type announcingServer struct {
	server
	address net.Addr
	out     io.Writer
}

func (s announcingServer) Open(db database) {
	s.server.Open(db)
	fmt.Fprintln(s.out, s.address)
}
