package coordinator

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/node/replica"
)

// A catalogModel has the groups in the order of their names.
type catalogModel struct {
	groups  []event.Group
	version uint64
}

// apply returns whether a request changes the catalog, and a part of the error.
func (m *catalogModel) apply(c *Catalog, wall int64) (changed bool, refusal string) {
	i := slices.IndexFunc(m.groups, func(g event.Group) bool {
		return g.ID == c.Drop || c.Update != nil && g.ID == c.Update.ID || c.Create != nil && g.Name == c.Create.Name
	})
	switch {
	case c.Create != nil && i < 0:
		created := *c.Create
		created.Created = wall
		m.groups = append(m.groups, created)
		slices.SortFunc(m.groups, func(a, b event.Group) int { return strings.Compare(a.Name, b.Name) })
		return true, ""
	case i < 0:
		return false, ""
	case c.Create != nil:
		return false, refusalOf(&m.groups[i], c.Create)
	case c.Update == nil:
		m.groups = slices.Delete(m.groups, i, i+1)
		return true, ""
	}
	g := &m.groups[i]
	before := fmt.Sprint(*g)
	g.Timeout = cmp.Or(c.Update.Timeout, g.Timeout)
	g.Tries = cmp.Or(c.Update.Tries, g.Tries)
	if c.Refilter && !slices.Equal(g.Filter.Names, c.Update.Filter.Names) {
		g.Filter.Names = c.Update.Filter.Names
		g.Revision++
	}
	return fmt.Sprint(*g) != before, ""
}

func refusalOf(g, requested *event.Group) string {
	switch {
	case g.Filter.Prefix != requested.Filter.Prefix, len(g.Filter.OtherPrefixes) != len(requested.Filter.OtherPrefixes):
		return "another PREFIX"
	case g.After != requested.After:
		return "with AFTER"
	case !slices.Equal(g.Filter.Names, requested.Filter.Names):
		return "other EVENTS"
	case g.Timeout != requested.Timeout || g.Tries != requested.Tries:
		return fmt.Sprintf("TIMEOUT %d TRIES %d", g.Timeout/actor.Millisecond, g.Tries)
	}
	return ""
}

func drawCatalogRequest(rand *actor.Rand, m *catalogModel) *Catalog {
	rare := func() int { return rand.Intn(4) / 3 }
	g := &event.Group{
		Name: fmt.Sprint("g", rand.Intn(3)), Timeout: actor.Instant(1+rare()) * actor.Second, Tries: 1 + rare(),
		After: actor.Instant(rare()) * actor.Second, Start: []event.Place{{}},
		Filter: event.Filter{Prefix: fmt.Sprint("p", rare()), Names: []string{fmt.Sprint("e", rare())}},
	}
	if rare() > 0 {
		g.Filter.OtherPrefixes = []string{"q"}
	}
	id := uint32(1)
	if i := rand.Intn(len(m.groups) + 1); i < len(m.groups) {
		id = m.groups[i].ID
	}
	switch rand.Intn(5) {
	case 0:
		return &Catalog{Drop: id}
	case 1:
		return &Catalog{Refilter: rand.Chance(1, 2), Update: &event.Group{
			ID: id, Timeout: g.Timeout * actor.Instant(rare()), Tries: g.Tries * rare(),
			Filter: event.Filter{Names: g.Filter.Names},
		}}
	}
	return &Catalog{Create: g}
}

func TestCatalog_AgainstModel(t *testing.T) {
	r, rand := newRig(t), actor.NewRand(1)
	r.tell(ID(0), CatalogRequest, &Catalog{Drop: r.group.ID})
	m := &catalogModel{version: 2}
	describe := func(g *event.Group) string {
		return fmt.Sprint(g.Name, g.Timeout, g.Tries, g.After, g.Created, g.Revision, g.Filter.Prefix,
			g.Filter.OtherPrefixes, g.Filter.Names)
	}
	var replied any
	r.intercept = func(m actor.Tell) bool {
		if m.To == session && m.Ev.Kind == CatalogReply {
			replied = m.Ev.Body
		}
		return false
	}
	for range 400 {
		r.pass(tickEvery)
		c := drawCatalogRequest(rand, m)
		changed, refusal := m.apply(c, r.env.Wall)
		if changed {
			m.version++
		}
		r.tell(ID(0), CatalogRequest, c)
		if (c.Err != nil) != (refusal != "") || !strings.Contains(fmt.Sprint(c.Err), refusal) || c.Changed != changed ||
			c.Version != m.version || len(c.Groups) != len(m.groups) || replied != any(c) {
			t.Fatalf("the answer is %+v, want version %d, changed: %t, and the error %q", c, m.version, changed, refusal)
		}
		for i, g := range c.Groups {
			want := &m.groups[i]
			want.ID = cmp.Or(want.ID, g.ID)
			if g.ID == 0 || g.ID != want.ID || describe(g) != describe(want) {
				t.Fatalf("group %d is %+v, want %+v", i, g, want)
			}
		}
	}
}

// TestCatalog_OthersChangeItMeanwhile: no change is lost, and a request that keeps losing ends at its deadline.
func TestCatalog_OthersChangeItMeanwhile(t *testing.T) {
	r := newRig(t)
	var requests []*Catalog
	var mail []actor.Tell
	for i := range 5 {
		c := &Catalog{Create: &event.Group{Name: fmt.Sprint("g", i), Start: []event.Place{{}}}}
		requests = append(requests, c)
		mail = append(mail, actor.Tell{To: ID(0), Ev: actor.Event{From: session, Kind: CatalogRequest, Body: c}})
	}
	r.run(mail...)
	all := new(Catalog)
	r.tell(ID(0), CatalogRequest, all)
	if len(all.Groups) != 6 || slices.ContainsFunc(requests, func(c *Catalog) bool { return !c.Changed }) {
		t.Errorf("%d groups exist", len(all.Groups))
	}
	start := r.env.Now
	r.intercept = func(m actor.Tell) bool {
		a, ok := m.Ev.Body.(*event.Append)
		if ok {
			r.env.Now += timeout / 4
			a.Err = event.ErrWrongVersion
			r.mail = append(r.mail, actor.Tell{To: ID(0), Ev: actor.Event{Kind: event.AppendReply, Body: a}})
		}
		return ok
	}
	if c := r.create("loser", 1); !errors.Is(c.Err, event.ErrBusy) || c.Changed || r.env.Now != start+timeout {
		t.Errorf("after %v, the answer is %+v", r.env.Now-start, c)
	}
}

// TestCatalog_Refusals: each obstacle has an error that names it, and leaves the catalog as it is.
func TestCatalog_Refusals(t *testing.T) {
	f := func(want string, c *Catalog, arrange func(*rig)) {
		t.Helper()
		r := newRig(t)
		arrange(r)
		if c.Update != nil {
			c.Update.ID = r.group.ID
		}
		before := r.log.LastIndex()
		r.tell(ID(0), CatalogRequest, c)
		if !strings.Contains(fmt.Sprint(c.Err), want) || c.Changed || r.log.LastIndex() != before {
			t.Errorf("the answer is %+v, want the error %q", c, want)
		}
	}
	f(event.ErrUnavailable.Error(), new(Catalog), func(r *rig) {
		r.intercept = func(m actor.Tell) bool {
			if l, ok := m.Ev.Body.(*replica.Lookup); ok && m.To == ID(0) && isCatalogRead(l) {
				l.Err = event.ErrUnavailable
			}
			return false
		}
	})
	f("partition.count", new(Catalog), func(r *rig) { r.leader().opts.Partitions = 1 << 16 })
}

// TestCatalog_TakesExactlyItsBytes: a new filter may fill the catalog to the last byte.
func TestCatalog_TakesExactlyItsBytes(t *testing.T) {
	r := newRig(t)
	r.setNames("a")
	c := new(Catalog)
	r.tell(ID(0), CatalogRequest, c)
	r.leader().opts.DataMax = len(group.EncodeCatalog(c.Groups)) + 1 + catalogOverhead
	r.setNames("ab")
	c = &Catalog{Update: &event.Group{ID: r.group.ID, Filter: event.Filter{Names: []string{"abc"}}}, Refilter: true}
	r.tell(ID(0), CatalogRequest, c)
	if !errors.Is(c.Err, event.ErrTooLarge) {
		t.Errorf("one byte more: %v", c.Err)
	}
}

// TestCatalog_IDsDiffer: the random numbers repeat themselves, but no two groups share their progress.
func TestCatalog_IDsDiffer(t *testing.T) {
	c := new(Catalog)
	ids := make(map[uint32]bool)
	for _, name := range []string{"a", "b", "c"} {
		c.Create = &event.Group{Name: name}
		if _, err := c.edit(&actor.Env{Rand: actor.NewRand(1)}); err != nil {
			t.Fatal(err)
		}
		g, _ := Find(c.Groups, name)
		if ids[g.ID] {
			t.Errorf("group %s has the ID of another group", name)
		}
		ids[g.ID] = true
	}
}

// TestCatalog_PlainChangesNeedOnlyBucket0: a change that needs no newer format succeeds while another bucket is silent.
func TestCatalog_PlainChangesNeedOnlyBucket0(t *testing.T) {
	r := newRig(t)
	r.leader().opts.Buckets = 2
	for _, c := range []*Catalog{{Update: &event.Group{ID: r.group.ID, Tries: 1}}, {Drop: r.group.ID}} {
		r.tell(ID(0), CatalogRequest, c)
		if !c.Changed {
			t.Errorf("the answer is %+v, if any", c)
		}
	}
}
