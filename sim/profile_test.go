package sim

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"sierradb/sim/coverage"
	"sierradb/sim/plan"
)

// shapes has one choice for each column of [plan.Shares].
var shapes = []plan.Choice{{Nodes: 1}, {Nodes: 3}, {Nodes: 5, Replicas: 3}}

// TestProfiles_GiveValidPlans draws each profile for each shape that it fits.
func TestProfiles_GiveValidPlans(t *testing.T) {
	others := []plan.Choice{{}, {Nodes: 5, Archive: true}, {Nodes: 3, Replicas: 1}, {Nodes: 7, Replicas: 5}}
	for _, profile := range plan.Profiles() {
		for _, c := range append(others, shapes...) {
			c.Profile, c.Journal = profile.Name, true
			for seed := uint64(0); seed < 10 && c.Check() == nil; seed++ {
				p := DrawPlan(seed, c)
				again, err := ParsePlan(p.Text())
				if err != nil || !bytes.Equal(again.Text(), p.Text()) || again.Profile != profile.Name {
					t.Fatalf("%+v, seed %d: %v in\n%s", c, seed, err, p.Text())
				}
				if c.Nodes > 0 && p.Knobs.NodeCount()-p.Knobs.Spares != c.Nodes || c.Archive && !p.Knobs.Archives() {
					t.Fatalf("%+v, seed %d: the plan ignores the choice:\n%s", c, seed, p.Text())
				}
			}
		}
	}
}

func TestProfiles_NameSitesAndExcusesThatExist(t *testing.T) {
	known := map[string]bool{"": true}
	for _, s := range coverage.Sites() {
		known[s.Name] = true
	}
	for _, profile := range plan.Profiles() {
		for _, name := range profile.Excuses {
			if !slices.ContainsFunc(coverage.Excuses(), func(e coverage.Excuse) bool { return e.Name == name }) {
				t.Errorf("profile %s: no excuse is called %q", profile.Name, name)
			}
		}
		for site := range strings.SplitSeq(DrawPlan(1, plan.Choice{Profile: profile.Name}).Knobs.Sites, ",") {
			if !known[site] {
				t.Errorf("profile %s: no site of Buggify is called %q", profile.Name, site)
			}
		}
	}
}

// TestProfiles_LeaveHalfOfTheSeedsGeneral also demands that a seed without a profile has its general plan.
func TestProfiles_LeaveHalfOfTheSeedsGeneral(t *testing.T) {
	for _, c := range shapes {
		sum, drawn := 0, make(map[string]int)
		for seed := range uint64(400) {
			p := DrawPlan(seed, c)
			drawn[p.Profile]++
			general := NewSpreadPlan(seed, c.Nodes, c.Replicas)
			general.AddArchive(false)
			general.AddClockErrors()
			general.AddColdReads()
			if (p.Profile == "" || general.Knobs.Drills) && !bytes.Equal(p.Text(), general.Text()) {
				t.Fatalf("%+v: seed %d does not have its general plan:\n%s", c, seed, p.Text())
			}
		}
		for _, profile := range plan.Profiles() {
			share := profile.Shares.Of(c.Nodes, c.Replicas)
			sum += share
			if (share > 0) != (drawn[profile.Name] > 0) {
				t.Errorf("%+v: %d of 400 seeds have profile %s, whose share is %d %%", c, drawn[profile.Name],
					profile.Name, share)
			}
		}
		if sum > 50 {
			t.Errorf("%+v: the shares of the profiles add up to %d %%", c, sum)
		}
	}
}

func TestParsePlan_RefusesUnknownProfile(t *testing.T) {
	p := NewPlan(1)
	p.Profile = "retentoin"
	if _, err := ParsePlan(p.Text()); err == nil || !strings.Contains(err.Error(), "--profile list") {
		t.Errorf("got %v", err)
	}
}
