package client

import (
	"context"
	"time"
)

// A Rule says how much is kept of each stream whose id begins with Prefix.
//
// Deprecated: Use [Policy].
type Rule struct {
	Prefix    string
	MaxAge    time.Duration // since an event was stored; 0: any
	MaxLength uint64        // of the newest events; 0: all
}

// Keep is [Client.SetPolicy] for a prefix. An empty prefix stands for all streams.
//
// Deprecated: Use [Client.SetPolicy], which does not take a forgotten prefix for all streams.
func (c *Client) Keep(ctx context.Context, r Rule) error {
	if r.Prefix == "" && (r.MaxAge != 0 || r.MaxLength != 0) {
		const mistake = "a Rule without a Prefix trims all streams; if that is meant, call SetPolicy with AllStreams"
		if err := c.suspect(mistake); err != nil {
			return err
		}
	}
	return c.SetPolicy(ctx, Policy{Prefix: r.Prefix, AllStreams: r.Prefix == "", MaxAge: r.MaxAge, MaxLength: r.MaxLength})
}

// A ListedRule is a rule that is set.
//
// Deprecated: Use [ListedPolicy].
type ListedRule struct {
	Rule
	Complete bool // all buckets have it; if not, a call of Keep has failed, and has to be repeated
}

// Rules returns the retention policies for prefixes.
//
// Deprecated: Use [Client.Policies], which also returns the policies for single streams.
func (c *Client) Rules(ctx context.Context) (rules []ListedRule, err error) {
	v, _, err := c.runKeep(ctx, newCommand("EKEEP"), "")
	if err != nil {
		return nil, err
	}
	policies, err := policiesFrom(v)
	for _, p := range policies {
		rules = append(rules, ListedRule{Rule{p.Prefix, p.MaxAge, p.MaxLength}, p.Complete})
	}
	return rules, err
}
