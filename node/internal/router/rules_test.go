package router

import (
	"errors"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/guard"
)

func routerOfFormat(format segment.StoreFormat) *Router {
	return New(&Options{Format: func() segment.StoreFormat { return format }})
}

// warningCount is hooks that count the warnings of mistakes.
type warningCount struct {
	actor.NoHooks
	n int
}

func (w *warningCount) Observe(observed any) {
	if _, ok := observed.(*guard.Warning); ok {
		w.n++
	}
}

// A program for 0.11.0 must not be refused before the upgrade, even if it sends STRICT.
func TestCheckRule_RefusesNothingNewBeforeFormat8(t *testing.T) {
	stored := []event.ShownRule{{Rule: event.Rule{Prefix: "log-", MaxAge: 9000}}}
	timeouts := []*event.Group{{After: 5 * actor.Second}}
	for cause, d := range map[string]event.Deletion{
		"a narrower policy keeps": {Rule: event.Rule{Prefix: "l", MaxLength: 1}},
		"drop a limit":            {Rule: event.Rule{Prefix: "log-", MaxLength: 1}, Strict: true},
		"counts milliseconds":     {Rule: event.Rule{Prefix: "pay-", MaxAge: 86400}, Strict: true},
		"before their timeouts":   {Rule: event.Rule{Prefix: "pay-", MaxAge: 1000}, Strict: true, MissedBy: timeouts},
	} {
		d.Kind, d.Rules = event.SetRule, stored
		f, hooks := &deleting{Query: &event.Query{Deletion: &d}}, new(warningCount)
		env := &actor.Env{Hooks: hooks}
		if err := routerOfFormat(segment.Format7).checkRule(env, f); err != nil || hooks.n != 1 {
			t.Errorf("%+v in format 7: got %v and %d warnings, want one warning", d.Rule, err, hooks.n)
		}
		if err := routerOfFormat(segment.Format8).checkRule(env, f); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%+v in format 8: got %v, want %q", d.Rule, err, cause)
		}
	}
}

func TestCheckRule_NamesAllReasons(t *testing.T) {
	for _, strict := range []bool{false, true} {
		d := event.Deletion{
			Kind: event.SetRule, Rule: event.Rule{Prefix: "log-", MaxAge: 2000}, Strict: strict,
			MissedBy: []*event.Group{{After: 5 * actor.Second}},
			Rules: []event.ShownRule{
				{Rule: event.Rule{Prefix: "l", MaxAge: 1000}}, {Rule: event.Rule{Prefix: "log-", MaxLength: 5}},
				{Rule: event.Rule{Prefix: "log-a", MaxAge: 9000}}, {Rule: event.Rule{Prefix: "log-b", MaxAge: 9000}},
			},
		}
		f := &deleting{Query: &event.Query{Deletion: &d}, prefixIsStream: true}
		err := routerOfFormat(segment.Format8).checkRule(new(actor.Env), f)
		if !errors.Is(err, event.ErrInvalid) || strings.Count(err.Error(), "STRICT:") != 1 {
			t.Fatalf("got %v, want one refusal", err)
		}
		for _, reason := range []string{
			`"log-a" MAXAGE 9000 (and 1 more)`, "a wider policy", "the id of a stream", "drop a limit", "their timeouts",
		} {
			if !strings.Contains(err.Error(), reason) {
				t.Errorf("%q lacks %q", err, reason)
			}
		}
	}
}
