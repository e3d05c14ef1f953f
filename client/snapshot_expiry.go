package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
)

// Snapshots have streams of their own, so they outlive the events that a policy expires. Whichever of the two comes
// second causes a warning. The reads for it make no call fail, since the user may lack the rights for them.

const snapshotKindsMax = 100

// snapshotKinds has those that a client has written. A kind is a revision, and a stream id up to its first hyphen.
type snapshotKinds struct {
	mu   sync.Mutex
	seen [][2]string
}

func (k *snapshotKinds) isNew(stream, revision string) bool {
	category, _, _ := strings.Cut(stream, "-")
	kind := [2]string{category, revision}
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.seen) == snapshotKindsMax || slices.Contains(k.seen, kind) {
		return false
	}
	k.seen = append(k.seen, kind)
	return true
}

// checkSnapshotsUnder checks some of the streams of a new policy that have snapshots.
func (c *Client) checkSnapshotsUnder(ctx context.Context, p Policy) {
	var streams []string
	for _, braces := range [][2]string{{"{", "}"}, {"", ""}} {
		before := "snapshot-" + braces[0]
		v, _, _ := c.run(ctx, retryRead, newCommand("ESTREAMS", "PREFIX", before+cmp.Or(p.Stream, p.Prefix), "COUNT", "100"))
		list, _ := v.Get("streams")
		for _, elem := range list.Elems {
			id, _ := elem.Get("stream_id")
			stream := strings.TrimSuffix(strings.TrimPrefix(id.Text(), before), braces[1])
			if snapshotsOf(StreamID{ID: stream}).ID == id.Text() {
				streams = append(streams, stream)
			}
		}
	}
	if len(streams) > 0 {
		c.checkSnapshotsExpire(ctx, streams)
	}
}

// checkSnapshotsExpire takes streams that have snapshots.
func (c *Client) checkSnapshotsExpire(ctx context.Context, streams []string) {
	policies, _ := c.Policies(ctx)
	expires := func(stream string) bool {
		return slices.ContainsFunc(policies, func(p ListedPolicy) bool {
			return p.MaxAge != 0 && (p.Stream == stream || p.Stream == "" && strings.HasPrefix(stream, p.Prefix))
		})
	}
	for _, stream := range streams {
		if snapshots := snapshotsOf(StreamID{ID: stream}).ID; expires(stream) && !expires(snapshots) {
			c.warn(fmt.Sprintf("the events of a stream expire, but its snapshots keep their data for ever; give %q a policy "+
				"with MaxAge, too, by a prefix that covers only the snapshots of streams that expire", snapshots))
		}
	}
}
