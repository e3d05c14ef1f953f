package model

import (
	"fmt"

	"sierradb/core/actor"
)

// Violation says which property a run broke, and how.
type Violation struct {
	Property string // "D3 immutable"
	Text     string
	At       actor.Instant // of virtual time
}

func (v *Violation) Error() string {
	return fmt.Sprintf("%s violated at %s: %s", v.Property, Seconds(v.At), v.Text)
}

// Violated makes a violation. World.Violate in package world adds the time, and ends the run.
func Violated(property, format string, args ...any) *Violation {
	return &Violation{Property: property, Text: fmt.Sprintf(format, args...)}
}

// About turns a violation of the general property "replies" into a violation of the given property. It returns other
// violations, and nil, unchanged.
func (v *Violation) About(property string) *Violation {
	if v != nil && v.Property == "replies" {
		v.Property = property
	}
	return v
}

// Seconds formats an instant of virtual time for messages.
func Seconds(t actor.Instant) string { return fmt.Sprintf("%.6fs", float64(t)/float64(actor.Second)) }
