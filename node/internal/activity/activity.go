// Package activity hands the console what no command tells: the counters of the metrics, and how a request has reached
// the node. Package web adds both to the context of each request.
package activity

import "context"

// A Sample has counters that only grow while the node runs. A user sees in it what /metrics shows to that user.
type Sample struct {
	At     int64             `json:"at"`     // in milliseconds since 1970
	Events uint64            `json:"events"` // that all buckets of the cluster have committed
	Read   uint64            `json:"read"`   // events that this node has read for clients
	Errors map[string]uint64 `json:"errors"` // that this node has answered, by code

	// AppendCounts has how many appends of this node took at most each of AppendBounds, in seconds, and then all.
	AppendBounds []float64 `json:"bounds"`
	AppendCounts []uint64  `json:"appends"`

	IsReadOfUser bool `json:"-"` // Read counts only the clients of the user who asks
	// Revision changes once a replica has applied an append, a deletion, or the progress of a group.
	Revision uint64 `json:"-"`
}

// A Request is what the server knows of an HTTP request.
type Request struct {
	// Sample asks no bucket for more than its state, so it wakes none.
	Sample func(context.Context) (Sample, error)
	// Address is where a client reaches this node from the browser's machine, or "" if a proxy hides that.
	Address     string
	IsEncrypted bool
	Cluster     string // the name that tells this cluster from others, or ""
}

type key struct{}

// With returns a context that has r.
func With(ctx context.Context, r Request) context.Context { return context.WithValue(ctx, key{}, r) }

// From returns the zero Request if ctx has none.
func From(ctx context.Context) Request {
	r, _ := ctx.Value(key{}).(Request)
	return r
}
