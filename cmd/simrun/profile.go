package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"sierradb/sim/plan"
)

// checkProfile says what is wrong with --profile.
func (f *flags) checkProfile() error {
	err := f.choice().Check()
	if err == nil || f.profile == "list" {
		return nil
	}
	profile := plan.ProfileNamed(f.profile)
	if profile == nil {
		return fmt.Errorf("--profile: %w; --profile list shows the profiles and what they fit", err)
	}
	var fitting []string
	if profile.Shares.Single > 0 {
		fitting = append(fitting, "--nodes 1")
	}
	if profile.Shares.Cluster > 0 {
		fitting = append(fitting, "--nodes 3")
	}
	if profile.Shares.Spread > 0 {
		fitting = append(fitting, "--nodes 5 --copies 3")
	}
	return fmt.Errorf("--profile: %w; use for example %s, or leave out both flags", err, strings.Join(fitting, " or "))
}

// warnOfProfile names the flags that remove what the profile is about. They are not refused, because leaving out one
// thing after the other is how the cause of a failure is found.
func (f *flags) warnOfProfile(out io.Writer) {
	profile := plan.ProfileNamed(f.profile)
	if profile == nil {
		return
	}
	warn := func(flag string) {
		fmt.Fprintf(out, "simrun: warning: %s removes what the profile %s is meant to test: %s\n",
			flag, profile.Name, profile.Meaning)
	}
	if !f.journal && slices.Contains(profile.Faults, "journal-corruption") {
		warn("--journal=false")
	}
	needs := map[string]bool{
		"archive": profile.Archive,
		"drill":   strings.Contains(profile.Knobs, "Drill="),
		"groups":  strings.Contains(profile.Knobs, "Drill=groups"),
	}
	for name := range strings.SplitSeq(f.without, ",") {
		if needs[name] || slices.Contains(profile.Faults, name) {
			warn("--without " + name)
		}
	}
}
