package status

import (
	"slices"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// The kinds of event between sessions and the [Reporter].
const (
	DescribeRequest actor.Kind = iota + 25 // the session is asked what its client is
	Described                              // Body is a *Client that nobody changes; Token is 1 if it was asked for
	PolicyChanged                          // the session has to look at the policy of its node, as any event makes it do
	Dismiss                                // the session answers with Err, and hangs up
	Kill                                   // the connection is closed at once
)

// Reporter is the actor that knows the clients of a node, and the other nodes.
var Reporter = actor.ID{Role: actor.Reporter}

// Client describes a connection.
type Client struct {
	ID                  uint32
	Address             string   // "" if it has none
	User                string   // "" until it has logged in
	EarlierUsers        []string // whose requests or subscriptions it may still have
	Name                string
	LibName, LibVersion string
	Proto               int
	ReadOnly            bool
	Began, LastInput    actor.Instant

	Subscriptions []Progress
	Pulled        Progress // where its last page with a position ended; without sources, there was none
	// A consumer with a pool asks for each page on any of its connections. PulledTo is the hash of the position of
	// Pulled. TookOver are those of the last positions that were brought here from elsewhere.
	PulledTo uint64
	TookOver [4]uint64
	Awaits   uint64 // the hash of such a position, while the page behind it is not answered

	// Behind counts the events that a consumer has not got, or not acknowledged. The reporter fills it in.
	Behind uint64
	// Stalled is for how long it has confirmed none of the events that it was sent. The reporter fills it in.
	Stalled actor.Instant
}

// HasOwnName reports whether the program has named the connection, rather than a tool or a library's default.
func (c *Client) HasOwnName() bool { return IsOwnName(c.Name) }

// IsOwnName is [Client.HasOwnName] for a name.
func IsOwnName(name string) bool { return name != "" && !strings.HasPrefix(name, "sierradb-") }

// IsProbe reports whether the name of the connection says that it need not confirm what it reads.
func (c *Client) IsProbe() bool { return strings.HasSuffix(c.Name, ":probe") }

// IsConsumer reports whether the client follows events.
func (c *Client) IsConsumer() bool { return len(c.Subscriptions)+len(c.Pulled.Sources) > 0 }

// Progress says how far a consumer is.
type Progress struct {
	Sources []event.Source
	Next    []uint64 // by source: the version or sequence that is delivered next
	Unacked uint64   // events that were delivered and wait for their acknowledgement, or for the request of the next page

	// These three are valid while Unacked is not 0.
	Origin uint64        // a hash of where the consumer last had no such events; it is the same for each retry from there
	Since  actor.Instant // when the consumer last got further
	Oldest uuid.UUID     // the id of the first of those events; zero if it is not known
}

// BusyClient sums up the connections to a node that have the same user, name and host.
type BusyClient struct {
	User, Name, Host string
	Connections      int
	// Work is in the units of a user's rate, and Appended and Read count events. All are for one second, on average over
	// the last five to ten.
	Work, Appended, Read uint64
	// In that time, the user's rate has delayed the client, or the user's limit of connections has refused a login.
	IsDelayed, IsRefused bool
}

// ClientFilter selects the connections that match all of its fields that are set.
type ClientFilter struct {
	ID, NotID     uint32
	Address, User string
}

// Matches reports whether the filter selects a client.
func (f *ClientFilter) Matches(c *Client) bool {
	return c.ID != f.NotID && (f.ID == 0 || f.ID == c.ID) && (f.Address == "" || f.Address == c.Address) &&
		(f.User == "" || f.User == c.User || slices.Contains(c.EarlierUsers, f.User))
}
