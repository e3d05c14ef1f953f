package plan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"sierradb/core/actor"
)

// A Profile lets a seed concentrate on one combination of features, which a general plan has too seldom. This is swarm
// testing. The profile changes the general plan of the seed: what it does not name stays as it was drawn.
type Profile struct {
	Name    string
	Meaning string
	Shares  Shares
	Archive bool   // the nodes always have an archive
	Knobs   string // Name=value, as in the text of a plan; the seed chooses among values that "|" separates
	Weights string // COMMAND=weight
	// Faults are classes, which replace those of the general plan. A class is drawn as often as it is named, unless the
	// run can't have it. The seed adds one more class.
	Faults []string
	Within actor.Instant // faults that have a time strike before it, while clients are still at work
	// Excuses are those that its runs need on purpose. These runs don't count against their budgets.
	Excuses []string
}

// Shares says, for each shape of a run, what percentage of the seeds without drills has a profile. With 0 the profile
// does not fit that shape.
type Shares struct {
	Single  int // one node
	Cluster int // three nodes or more, each of which has all buckets
	Spread  int // a cluster with the knob Copies
}

// Of returns the share for so many nodes, and replicas of a bucket as in [NewSpread].
func (s Shares) Of(nodes, replicas int) int {
	switch {
	case replicas > 0:
		return s.Spread
	case nodes == 1:
		return s.Single
	case nodes >= 3:
		return s.Cluster
	}
	return 0
}

// Profiles lists the profiles.
func Profiles() []Profile { return profiles }

// ProfileNamed returns a profile, or nil if there is none of that name.
func ProfileNamed(name string) *Profile {
	i := slices.IndexFunc(profiles, func(p Profile) bool { return p.Name == name })
	if i < 0 {
		return nil
	}
	return &profiles[i]
}

// NoProfile is the name by which a [Choice] asks for general plans only.
const NoProfile = "none"

// Choice is what the caller of [Draw] decides, and the seed does not.
type Choice struct {
	Nodes    int    // 0: as the seed says
	Replicas int    // with Nodes: see [NewSpread]; 0: each node has all buckets
	Journal  bool   // see [Plan.AddJournal]
	Archive  bool   // in each seed
	Profile  string // a name, or NoProfile; "": as the seed says
}

// Check says what is wrong with the profile of a choice.
func (c Choice) Check() error {
	profile := ProfileNamed(c.Profile)
	switch {
	case c.Profile == "" || c.Profile == NoProfile:
	case profile == nil:
		return fmt.Errorf("no profile is called %q", c.Profile)
	case c.Nodes > 0 && profile.Shares.Of(c.Nodes, c.Replicas) == 0:
		return fmt.Errorf("the profile %s does not fit these nodes and copies", c.Profile)
	}
	return nil
}

// Draw returns the plan that a sweep runs for a seed: a general one, or one with a profile. c must pass [Choice.Check].
func Draw(seed uint64, shares []Share, c Choice) *Plan {
	r := actor.NewRand(actor.Mix(seed) + 0x9f11e)
	profile := ProfileNamed(c.Profile)
	nodes := c.Nodes
	replicas := c.Replicas
	if nodes == 0 {
		nodes, replicas = drawShape(seed)
	}
	for profile != nil && profile.Shares.Of(nodes, replicas) == 0 {
		nodes, replicas = drawShape(r.Uint64())
	}
	p := New(seed, shares, nodes)
	if replicas > 0 {
		p = NewSpread(seed, shares, nodes, replicas)
	}
	if c.Profile == "" && !p.Knobs.Drills {
		profile = drawProfile(r, nodes, replicas)
	}
	if c.Journal {
		p.AddJournal()
	}
	p.AddArchive(c.Archive || profile != nil && profile.Archive)
	if profile != nil {
		profile.apply(p, shares)
	}
	p.AddClockErrors()
	p.AddColdReads()
	return p
}

// drawProfile returns nil for a general plan.
func drawProfile(r *actor.Rand, nodes, replicas int) *Profile {
	at := r.Intn(100)
	for i := range profiles {
		at -= profiles[i].Shares.Of(nodes, replicas)
		if at < 0 {
			return &profiles[i]
		}
	}
	return nil
}

// apply turns a general plan into one of the profile. It panics if the table of profiles is wrong.
func (profile *Profile) apply(p *Plan, shares []Share) {
	r := actor.NewRand(actor.Mix(p.Seed) + 0x9f11f)
	p.Profile = profile.Name
	p.Mode = "swarm"
	profile.setKnobs(r, &p.Knobs)
	profile.setWeights(&p.Knobs, shares)
	profile.replaceFaults(faultGen{r, &p.Knobs}, p)
}

func (profile *Profile) setKnobs(r *actor.Rand, k *Knobs) {
	partitionsOfBucket := k.Partitions / k.Buckets
	k.Drills = false
	k.Zones = ""
	k.ZonesLate = false
	for _, pair := range strings.Fields(profile.Knobs) {
		name, values, _ := strings.Cut(pair, "=")
		if err := setFields(k, []string{name + "=" + choose(r, strings.Split(values, "|")...)}); err != nil {
			panic(fmt.Sprintf("plan: profile %s: %v", profile.Name, err))
		}
	}
	k.Partitions = partitionsOfBucket * k.Buckets
	if k.BulkMax > 0 {
		k.BulkMax = int(k.SegmentSize) + 1024
	}
	if k.Buckets == 1 {
		k.Chain, k.ChainLag = 0, 0
	}
	if !k.Deletes() {
		k.KeepEvery = 0
		k.PlainSegments = 0
		k.DeletionMemory = 0
	} else if k.KeepEvery == 0 {
		k.KeepEvery = actor.Second
		k.PayloadMax = max(k.PayloadMax, recognizedPayload)
	}
}

func (profile *Profile) setWeights(k *Knobs, shares []Share) {
	for i, share := range shares {
		switch {
		case share.Deletes && !k.Deletes(), share.Tags && k.Tags == 0:
			k.Weights[i] = 0
		case share.Deletes, share.Tags:
			k.Weights[i] = max(k.Weights[i], share.Weight)
		}
	}
	for _, pair := range strings.Fields(profile.Weights) {
		name, number, _ := strings.Cut(pair, "=")
		i := slices.IndexFunc(shares, func(s Share) bool { return s.Command == name })
		weight, err := strconv.Atoi(number)
		if i < 0 || err != nil {
			panic(fmt.Sprintf("plan: profile %s: %q is not COMMAND=weight", profile.Name, pair))
		}
		k.Weights[i] = weight
	}
}

// replaceFaults keeps only the faults of the object store. As in a general plan, latent faults strike one node. That
// node takes the backups.
func (profile *Profile) replaceFaults(d faultGen, p *Plan) {
	p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool { return !f.IsOfStore() })
	corrupt := d.Intn(d.k.NodeCount() - d.k.Spares)
	others := slices.DeleteFunc(slices.Clone(classes), func(c FaultClass) bool { return c.isLatent() })
	for _, name := range append(slices.Clone(profile.Faults), choose(d.Rand, others...).Name) {
		i := slices.IndexFunc(Classes(), named(name))
		if i < 0 {
			panic(fmt.Sprintf("plan: profile %s: no class of faults is called %q", profile.Name, name))
		}
		if !d.k.mayHave(name) {
			continue
		}
		for _, f := range Classes()[i].draw(d) {
			f.Class = name
			f.At %= profile.Within
			if f.corrupts() || f.Kind == Backup {
				f.Node = corrupt
			} else if slices.ContainsFunc(classes, named(name)) { // these don't name their nodes
				f.Node = d.Intn(d.k.NodeCount())
			}
			p.Faults = append(p.Faults, f)
		}
	}
	if d.k.Copies > 0 {
		p.keepLastReplicas()
	}
}

func named(name string) func(FaultClass) bool {
	return func(c FaultClass) bool { return c.Name == name }
}

// mayHave says whether a run can have a class of faults that a profile of its shape names.
func (k *Knobs) mayHave(class string) bool {
	switch {
	case slices.ContainsFunc(clusterClasses, named(class)):
		return k.NodeCount() > 1
	case class == ZoneClassName:
		return k.Zones != ""
	}
	return true
}
