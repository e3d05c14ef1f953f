package coordinator

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/node/internal/await"
)

// Catalog is a request that asks which groups there are, and may change these groups first. All groups are stored in
// one event of bucket 0, so that a group is created or dropped in all buckets at once. The coordinator fills in the
// answer and sends the same value back.
type Catalog struct {
	Owner      any          // for the session, untouched by the coordinator
	Create     *event.Group // a new group, without ID and Created; nil: none
	LacksStart bool         // Create must exist already: see [event.GroupRequest]
	Drop       uint32       // the ID of a group to drop; 0: none
	Update     *event.Group // the ID of a group, with a new Timeout, Tries and OnPark unless these are 0; nil: none
	Refilter   bool         // the group also gets the names and tags of Update's filter
	SetsAfter  bool         // and Update's After; it gets the prefixes of Update's filter if there are any
	Pause      *Pause       // nil: no group is paused or resumed
	Move       *Move        // nil: no group is moved
	reached    int64        // the pauses that have ended by this time are removed; 0: none

	Groups  []*event.Group // sorted by name; the values never change
	Version uint64         // of the catalog that has Groups
	Changed bool           // this request has changed the catalog
	Err     error
}

const (
	// catalogMax is the largest size of the catalog in bytes. Each connection of a consumer reads the catalog once.
	catalogMax = 256 << 10
	// catalogOverhead is more than a transaction needs in addition to the catalog, in bytes.
	catalogOverhead = 256
)

// Find searches groups that are sorted by name. It returns the group with a name or nil, and the index for that name.
func Find(groups []*event.Group, name string) (*event.Group, int) {
	i, found := slices.BinarySearchFunc(groups, name, func(g *event.Group, name string) int {
		return strings.Compare(g.Name, name)
	})
	if !found {
		return nil, i
	}
	return groups[i], i
}

// readCatalog returns all groups, and the version of the catalog, which is how many events the catalog's stream has.
func (c *Coordinator) readCatalog(k *await.Task) (groups []*event.Group, version uint64, err error) {
	if _, err := event.OwnPartition(c.opts.Partitions); err != nil {
		return nil, 0, err
	}
	payload, version, err := c.readLast(k, 0, group.CatalogStream)
	if err == nil && version > 0 {
		groups, err = group.DecodeCatalog(payload)
	}
	return groups, version, err
}

// editCatalog answers a Catalog. If another request changes the groups meanwhile, editCatalog begins again.
func (c *Coordinator) editCatalog(k *await.Task, req *Catalog, deadline actor.Instant) (err error) {
	if k.Now > deadline {
		return fmt.Errorf("bucket 0: %w: too many clients wait for the list of groups: try again", event.ErrUnavailable)
	}
	for {
		if req.Groups, req.Version, err = c.readCatalog(k); err != nil {
			return err
		}
		if changed, err := req.edit(k.Env); !changed {
			return err
		}
		if err = c.storeCatalog(k, req); !errors.Is(err, event.ErrWrongVersion) {
			req.Version++
			req.Changed = err == nil
			return err
		}
		if k.Now >= deadline {
			return fmt.Errorf("bucket 0: %w: others keep changing the groups", event.ErrBusy)
		}
	}
}

// storeCatalog appends the groups of a request as the successor of the version that was read.
func (c *Coordinator) storeCatalog(k *await.Task, req *Catalog) error {
	payload := group.EncodeCatalog(req.Groups)
	bytesMax := min(catalogMax, c.opts.DataMax-catalogOverhead)
	mayGrow := req.Create != nil || req.Refilter || req.Move != nil || req.setsPrefixes()
	if mayGrow && len(payload) > bytesMax { // other changes must remain possible in a full catalog
		return fmt.Errorf("%w: the names, filters and beginnings of all groups may take %d bytes, and %d groups would "+
			"take %d: drop one, or use shorter filters", event.ErrTooLarge, bytesMax, len(req.Groups), len(payload))
	}
	return c.appendOwn(k, 0, group.CatalogStream, "groups", req.Version, event.NewTransactionID(k.Rand), payload)
}
