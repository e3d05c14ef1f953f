package coordinator

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/guard"
	"sierradb/node/group"
	"sierradb/node/replica"
)

// Catalog asks which groups there are, and may change that first. They all stand in one event of bucket 0, so that a
// group comes and goes at once in all buckets. The coordinator fills in the answer and sends the same value back.
type Catalog struct {
	Owner    any          // the session's own, untouched
	Create   *event.Group // without ID and Created; nil: none
	Drop     uint32       // the ID of one; 0: none
	Update   *event.Group // the ID of one, with a Timeout and Tries that count unless they are 0; nil: none
	Refilter bool         // the items of the filter of Update count, too

	Groups  []*event.Group // by name; they never change
	Version uint64         // of the catalog that has them
	Changed bool           // by this request
	Err     error
}

// ErrLacksFormat is the answer to a Catalog whose change needs a later format. Only the session can say what to do.
var ErrLacksFormat = errors.New("the store lacks the format for this group")

// Format returns the format that the change needs, 0 if any will do.
func (c *Catalog) Format() segment.StoreFormat {
	switch {
	case c.Create != nil:
		return group.FormatOf(c.Create)
	case c.Refilter:
		return segment.Format6
	}
	return 0
}

// catalogMax is the most bytes of all groups, which each connection of a consumer reads once.
const catalogMax = 256 << 10

// Find returns the group of a name among some that are sorted, or nil, and the index where it belongs.
func Find(groups []*event.Group, name string) (*event.Group, int) {
	i, found := slices.BinarySearchFunc(groups, name, func(g *event.Group, name string) int {
		return strings.Compare(g.Name, name)
	})
	if !found {
		return nil, i
	}
	return groups[i], i
}

// readCatalog gives then all groups, and how many events their stream has.
func (c *Coordinator) readCatalog(env *actor.Env, then func(*actor.Env, []*event.Group, uint64, error)) {
	if _, err := event.OwnPartition(c.o.Partitions); err != nil {
		then(env, nil, 0, err)
		return
	}
	c.readLast(env, 0, group.CatalogStream, func(env *actor.Env, payload []byte, next uint64, err error) {
		var groups []*event.Group
		if errors.Is(err, event.ErrInvalid) {
			err = fmt.Errorf("bucket 0: %w: groups need a newer program on the nodes that have it", event.ErrUnavailable)
		} else if err == nil && next > 0 {
			groups, err = group.DecodeCatalog(payload)
		}
		then(env, groups, next, err)
	})
}

// editCatalog answers a Catalog. If somebody else changes the groups meanwhile, it begins again.
func (c *Coordinator) editCatalog(env *actor.Env, from actor.ID, req *Catalog, deadline actor.Instant) {
	reply := func(env *actor.Env, err error) {
		req.Err = err
		env.Tell(from, actor.Event{Kind: CatalogReply, Body: req})
	}
	c.readCatalog(env, func(env *actor.Env, groups []*event.Group, next uint64, err error) {
		changed := false
		req.Groups, req.Version = groups, next
		if err == nil {
			changed, err = req.edit(env)
		}
		if !changed {
			reply(env, err)
			return
		}
		c.storeCatalog(env, req, func(env *actor.Env, err error) {
			switch {
			case !errors.Is(err, event.ErrWrongVersion):
				req.Version, req.Changed = next+1, err == nil
				reply(env, err)
			case env.Now < deadline:
				c.editCatalog(env, from, req, deadline)
			default:
				reply(env, fmt.Errorf("bucket 0: %w: others keep changing the groups", event.ErrBusy))
			}
		})
	})
}

// storeCatalog appends the groups of a request as the successor of the version that was read.
func (c *Coordinator) storeCatalog(env *actor.Env, req *Catalog, then afterDone) {
	payload := group.EncodeCatalog(req.Groups)
	mayGrow := req.Create != nil || req.Refilter // a full catalog must not keep its groups from other changes
	if most := min(catalogMax, c.o.DataMax-catalogAround); mayGrow && len(payload) > most {
		then(env, fmt.Errorf("%w: the names, filters and beginnings of all groups may take %d bytes, and %d groups would "+
			"take %d: drop one, or use shorter filters", event.ErrTooLarge, most, len(req.Groups), len(payload)))
		return
	}
	store := func(env *actor.Env, err error) {
		if err != nil {
			then(env, err)
			return
		}
		id := event.NewTransactionID(env.Rand)
		c.appendOwn(env, 0, group.CatalogStream, "groups", req.Version, id, [][]byte{payload}, then)
	}
	if format := req.Format(); format > 0 {
		c.checkFormat(env, format, store)
	} else {
		store(env, nil)
	}
}

// checkFormat asks all buckets for their format. The leader of bucket 0 checks its own, but an older one would not.
func (c *Coordinator) checkFormat(env *actor.Env, format segment.StoreFormat, then afterDone) {
	var failed error
	unanswered := c.o.Buckets
	for b := range c.o.Buckets {
		l := &replica.Lookup{Selection: event.Selection{Kind: event.AskDeletions}}
		lookUp(env, event.BucketID(b), l, func(env *actor.Env, l *replica.Lookup) {
			if l.Err == nil && l.Format < format {
				failed = ErrLacksFormat
			}
			failed = cmp.Or(failed, l.Err)
			unanswered--
			if unanswered == 0 {
				then(env, failed)
			}
		})
	}
}

// catalogAround is more than a transaction needs around the catalog, in bytes.
const catalogAround = 256

// edit changes Groups as requested, and says whether they are others now.
func (c *Catalog) edit(env *actor.Env) (bool, error) {
	if c.Update != nil {
		return c.update()
	}
	if c.Create == nil {
		before := len(c.Groups)
		c.Groups = slices.DeleteFunc(c.Groups, func(g *event.Group) bool { return g.ID == c.Drop })
		return len(c.Groups) < before, nil
	}
	g, i := Find(c.Groups, c.Create.Name)
	switch {
	case g != nil && g.SameSettings(c.Create):
		return false, nil
	case g != nil:
		return false, fmt.Errorf("%w: group %q exists with %s", event.ErrInvalid, g.Name, difference(g, c.Create))
	case len(c.Groups) >= event.StoreGroupsMax:
		return false, fmt.Errorf("%w: there are %d groups, which is the most: drop one", event.ErrTooLarge, len(c.Groups))
	}
	made := *c.Create
	for made.ID == 0 || slices.ContainsFunc(c.Groups, func(o *event.Group) bool { return o.ID == made.ID }) {
		made.ID = uint32(env.Rand.Uint64())
	}
	made.Created, c.Groups = env.Wall, slices.Insert(c.Groups, i, &made)
	return true, nil
}

// difference says how a group differs from the target, and what to do.
func difference(g, target *event.Group) string {
	switch updated := withItems(g, &target.Filter); {
	case !updated.SameFilter(target):
		return "another PREFIX: drop it, or choose another name"
	case g.After != target.After:
		return fmt.Sprintf("AFTER %d, which can't change: name that delay, or create another group FROM the position of "+
			"EGROUP STATE", g.After/actor.Millisecond)
	case !g.SameFilter(target):
		return "other EVENTS or TAG: name those that EGROUP LIST shows, change them with EGROUP UPDATE, or choose " +
			"another name"
	}
	return fmt.Sprintf("TIMEOUT %d TRIES %d: name these, or change them with EGROUP UPDATE",
		g.Timeout/actor.Millisecond, g.Tries)
}

// withItems returns a copy of a group with its own prefixes, and the names and tags of a filter.
func withItems(g *event.Group, f *event.Filter) event.Group {
	changed := *g
	changed.Filter = *f
	changed.Filter.Prefix, changed.Filter.OtherPrefixes = g.Filter.Prefix, g.Filter.OtherPrefixes
	return changed
}

// update changes the settings of a group, and says whether they are others now.
func (c *Catalog) update() (bool, error) {
	i := slices.IndexFunc(c.Groups, func(g *event.Group) bool { return g.ID == c.Update.ID })
	if i < 0 {
		return false, nil
	}
	was, now := c.Groups[i], *c.Groups[i]
	if c.Refilter {
		if err := guard.CheckNewFilter(was, &c.Update.Filter); err != nil {
			return false, err
		}
	}
	if changed := withItems(was, &c.Update.Filter); c.Refilter && !changed.SameFilter(was) {
		now = changed
		now.Revision++
	}
	now.Timeout, now.Tries = cmp.Or(c.Update.Timeout, was.Timeout), cmp.Or(c.Update.Tries, was.Tries)
	c.Groups[i] = &now
	return !now.SameSettings(was), nil
}
