package router

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/coordinator"
	"sierradb/node/wire"
)

// useGroupWith returns the error of a request about a group whose buckets all give an answer.
func useGroupWith(t *testing.T, buckets int, req event.GroupRequest, answer wire.GroupAnswer) error {
	s := newWatchStage(buckets)
	groups := slices.Clone(s.r.groups.known)
	req.Group.Name = groups[0].Name
	q := &event.Query{Selection: event.Selection{Kind: event.UseGroup, Limit: 10}, Group: &req}
	s.r.Query(s.env, q)
	for i := 0; i < len(s.env.Out.Tells); i++ {
		ev := s.env.Out.Tells[i].Ev
		switch body := ev.Body.(type) {
		case *coordinator.Catalog:
			ev.Kind = coordinator.CatalogReply
			body.Groups = groups
		case *coordinator.Request:
			ev.Kind = coordinator.AskReply
			body.Answer = answer
		}
		if s.r.deliver(s.env, &ev) == q {
			return q.Err
		}
	}
	t.Fatalf("%+v is not answered", req)
	return nil
}

// A leader of 0.11.0 whose store has a format before 7 answers some requests without an error, and does nothing.
func TestGroup_IgnoredRequestFails(t *testing.T) {
	f := func(req event.GroupRequest, carriedOut wire.GroupAnswer) {
		t.Helper()
		for buckets := 1; buckets <= 2; buckets++ {
			err := useGroupWith(t, buckets, req, wire.GroupAnswer{})
			if !errors.Is(err, event.ErrUnavailable) || !strings.Contains(err.Error(), "needs format 7: send ECLUSTER UPGRADE") {
				t.Errorf("%+v is ignored by %d buckets, and the client gets %v", req, buckets, err)
			}
		}
		if err := useGroupWith(t, 1, req, carriedOut); err != nil {
			t.Errorf("%+v is carried out, and the client gets %v", req, err)
		}
		if err := useGroupWith(t, 1, req, wire.GroupAnswer{Gone: true}); !errors.Is(err, event.ErrNoGroup) {
			t.Errorf("%+v finds no group, and the client gets %v", req, err)
		}
	}
	receipts := []event.Receipt{{Group: 1}}
	f(event.GroupRequest{Op: event.ReplayParked, Receipts: receipts}, wire.GroupAnswer{IsDone: true})
	f(event.GroupRequest{Op: event.DiscardParked}, wire.GroupAnswer{IsDone: true})
	f(event.GroupRequest{Op: event.ListPending}, wire.GroupAnswer{HasDetails: true})
	f(event.GroupRequest{Op: event.RetryEvents}, wire.GroupAnswer{HasDetails: true})
	f(event.GroupRequest{Op: event.ListConsumers}, wire.GroupAnswer{HasDetails: true})
	f(event.GroupRequest{Op: event.ReleaseEvents, Receipts: receipts, Delay: actor.Second}, wire.GroupAnswer{Count: 1})
}
