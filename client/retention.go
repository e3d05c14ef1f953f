package client

import (
	"context"
	"fmt"
	"math"
	"time"

	"sierradb/commands/resp3"
)

// A Policy says how much is kept of some streams. Exactly one of Prefix, Stream and AllStreams is set.
type Policy struct {
	Prefix     string // the streams whose ids begin with this: "cart-1" includes cart-10
	Stream     string // the streams with exactly this id, under any partition key
	AllStreams bool

	MaxAge    time.Duration // since an event was stored, in whole seconds; 0: any age
	MaxLength uint64        // how many of the newest events are kept; 0: all

	// Force has [Client.SetPolicy] set a policy that the node would refuse as a mistake. It is not stored.
	Force bool
}

// SetPolicy sets a retention policy, which the nodes apply from then on. It replaces the policy for the same streams.
// A policy without limits removes that one, and gives [ErrNotFound] if there is none. If the call fails after an
// attempt whose reply was lost, the error says that the policy may have been set or removed.
//
// All policies that match a stream apply to it. Without Force, the node therefore refuses a new policy that overrules
// another one or is overruled. It also refuses one that cancels the timeouts of a group, lacks a limit of the policy
// that it replaces, or whose Prefix is the id of a stream.
func (c *Client) SetPolicy(ctx context.Context, p Policy) error {
	cmd, err := c.policyCommand(p)
	if err != nil {
		return err
	}
	if p.Force {
		cmd.word("FORCE")
	} else if p.Stream == "" && !c.isLenient && (p.MaxAge != 0 || p.MaxLength != 0) {
		cmd.word("STRICT")
	}
	_, tries, err := c.run(ctx, retryRead, cmd)
	if err == nil || !tries.uncertain {
		return err
	}
	effect := "set"
	if p.MaxAge == 0 && p.MaxLength == 0 {
		effect = "removed"
	}
	return fmt.Errorf("%w; the policy may have been %s by an attempt without a reply: look at Policies", err, effect)
}

// PolicyEffect is what a retention policy would delete now.
type PolicyEffect struct {
	Streams, Events uint64
	Matched         uint64   // the streams that it applies to, also those that lose nothing now
	Examples        []string // the ids of up to ten of the streams
	Overrules       []string // the prefixes and stream ids of the narrower policies that it would overrule
	OverruledBy     []string // the prefixes of wider policies that keep less, and so delete more than is counted
	Complete        bool     // false if the node has stopped counting after 5 s
	MissedBy        []string // the groups whose events would expire before their After has passed
}

// DryRun counts what [Client.SetPolicy] would delete, and changes nothing. The policy must have a limit.
func (c *Client) DryRun(ctx context.Context, p Policy) (PolicyEffect, error) {
	cmd, err := c.policyCommand(p)
	if err != nil {
		return PolicyEffect{}, err
	}
	if p.MaxAge == 0 && p.MaxLength == 0 {
		return PolicyEffect{}, &Error{Code: "INVALIDARG", Text: "a dry run needs a limit: set MaxAge or MaxLength"}
	}
	v, _, err := c.run(ctx, retryRead, cmd.word("DRYRUN"))
	if err != nil {
		return PolicyEffect{}, err
	}
	r := fieldReader{v: v}
	effect := PolicyEffect{
		Streams: r.count("streams"), Events: r.count("events"), Matched: r.count("matched"),
		Examples: r.texts("examples"), Overrules: r.texts("overrules"), OverruledBy: r.texts("overruled_by"),
		Complete: r.flag("complete"), MissedBy: r.texts("missed_by"),
	}
	return effect, r.err
}

// A ListedPolicy is a retention policy that is set.
type ListedPolicy struct {
	Policy
	Complete    bool     // all buckets have it; if not, a call of SetPolicy has failed, and has to be repeated
	OverruledBy []string // the prefixes of wider policies that keep less
}

// Policies returns the retention policies.
func (c *Client) Policies(ctx context.Context) ([]ListedPolicy, error) {
	v, _, err := c.run(ctx, retryRead, newCommand("EKEEP", "LIST"))
	if err != nil {
		return nil, err
	}
	if v.Kind != resp3.KindArray {
		return nil, unexpected("a list of policies", v)
	}
	const longest = math.MaxInt64 / uint64(time.Millisecond)
	var policies []ListedPolicy
	for _, elem := range v.Elems {
		r := fieldReader{v: elem}
		p := ListedPolicy{Complete: r.flag("complete")}
		p.Prefix = r.maybeText("prefix")
		p.Stream = r.maybeText("stream")
		p.AllStreams = p.Prefix == "" && p.Stream == ""
		p.MaxAge = time.Duration(min(r.countOrNull("max_age"), longest)) * time.Millisecond
		p.MaxLength = r.countOrNull("max_length")
		p.OverruledBy = r.texts("overruled_by")
		if r.err != nil {
			return nil, r.err
		}
		policies = append(policies, p)
	}
	return policies, nil
}

// policyCommand returns EKEEP with the streams and the limits of a policy.
func (c *Client) policyCommand(p Policy) (*command, error) {
	cmd := newCommand("EKEEP")
	switch {
	case p.Stream != "" && p.Prefix == "" && !p.AllStreams:
		cmd.word("STREAM").word(p.Stream)
	case p.Stream == "" && (p.Prefix == "") == p.AllStreams:
		cmd.word("PREFIX").word(p.Prefix)
	default:
		return nil, &Error{Code: "INVALIDARG", Text: "a policy needs exactly one of Prefix, Stream and AllStreams"}
	}
	if p.MaxAge != 0 {
		if p.MaxAge < time.Millisecond {
			return nil, &Error{Code: "INVALIDARG", Text: "MaxAge must be 0, or a second at least: got " + p.MaxAge.String()}
		}
		// 30 days as a number of milliseconds are 2.592 s as a Duration, and a century is less than an hour.
		if p.MaxAge < time.Hour && p.MaxAge%time.Second != 0 {
			if err := c.suspect(unitAdvice("MaxAge", p.MaxAge) + ", or round it to whole seconds"); err != nil {
				return nil, err
			}
		}
		cmd.word("MAXAGE").number(uint64(p.MaxAge.Milliseconds()))
	}
	if p.MaxLength > 0 {
		cmd.word("MAXLEN").number(p.MaxLength)
	}
	return cmd, nil
}
