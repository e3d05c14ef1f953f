package discovery

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/mdns"
)

const (
	serviceName = "_sierradb._tcp"
	queryTime   = 300 * time.Millisecond // answers on a local network take a few milliseconds
)

// multicast finds nodes on the local network by multicast DNS, and answers their queries.
type multicast struct {
	iface   *net.Interface // nil: the system's choice
	cluster string
	server  *mdns.Server
	logger  *slog.Logger
}

func newMulticast(iface *net.Interface, cluster string, self Node, logger *slog.Logger) (*multicast, error) {
	a, err := net.ResolveTCPAddr("tcp", self.Peer)
	if err != nil {
		return nil, err
	}
	host := self.ID.String() + ".local."
	service, err := mdns.NewMDNSService(self.name(), serviceName, "", host, a.Port, []net.IP{a.IP},
		[]string{clusterField(cluster)})
	if err != nil {
		return nil, err
	}
	m := &multicast{iface: iface, cluster: cluster, logger: logger}
	m.server, err = mdns.NewServer(&mdns.Config{
		Zone: service, Iface: iface, Logger: slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
	})
	return m, err
}

// fieldMax is how many bytes a text in a record of DNS has at most.
const fieldMax = 255

// clusterField says to which cluster a node belongs. What DNS can't carry as it is stands there as a hash.
func clusterField(cluster string) string {
	field := "cluster=" + cluster
	if len(field) > fieldMax || strings.ContainsFunc(cluster, func(c rune) bool {
		return c < ' ' || c > '~' ||
			c == '"' || c == '\\'
	}) {
		return fmt.Sprintf("cluster-sha256=%x", sha256.Sum256([]byte(cluster)))
	}
	return field
}

// addresses asks the network. It finds this node, too.
func (m *multicast) addresses(ctx context.Context) []string {
	found, err := m.query(ctx)
	if err != nil {
		m.logger.Debug("multicast DNS", "error", err)
	}
	return found
}

// query uses IPv4 only: the library gives up at once if IPv6 is there but leads nowhere.
func (m *multicast) query(ctx context.Context) ([]string, error) {
	entries := make(chan *mdns.ServiceEntry, joinMax)
	err := mdns.QueryContext(ctx, &mdns.QueryParam{
		Service: serviceName, Timeout: queryTime, Interface: m.iface, Entries: entries, DisableIPv6: true,
		Logger: slog.NewLogLogger(m.logger.Handler(), slog.LevelDebug),
	})
	var found []string
	for len(entries) > 0 {
		e := <-entries
		if e.AddrV4 != nil && slices.Contains(e.InfoFields, clusterField(m.cluster)) {
			found = append(found, net.JoinHostPort(e.AddrV4.String(), strconv.Itoa(e.Port)))
		}
	}
	return found, err
}

func (m *multicast) close() { m.server.Shutdown() }
