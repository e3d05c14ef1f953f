package client_test

import (
	"reflect"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/client/clienttest"
)

func TestDryRun_NamesStreamsAndPolicies(t *testing.T) {
	db, ctx := clienttest.New(t), within(t)
	for range 3 {
		_, err := db.Append(ctx, client.NewEvent{Stream: "cart-10", Name: "Added"})
		noError(t, err)
	}
	noError(t, db.SetPolicy(ctx, client.Policy{Stream: "cart-1", MaxLength: 100}))
	got, err := db.DryRun(ctx, client.Policy{AllStreams: true, MaxLength: 1})
	want := client.PolicyEffect{
		Streams: 1, Events: 2, Matched: 1, Examples: []string{"cart-10"}, Overrules: []string{"cart-1"}, Complete: true,
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	noError(t, db.SetPolicy(ctx, client.Policy{Prefix: "log-", MaxLength: 1}))
	got, err = db.DryRun(ctx, client.Policy{Prefix: "log-audit-", MaxLength: 5})
	if err != nil || !reflect.DeepEqual(got.OverruledBy, []string{"log-"}) {
		t.Errorf("got %+v, %v; want a policy that log- overrules", got, err)
	}
	noError(t, db.CreateGroup(ctx, client.Group{Name: "expire", From: client.Beginning, After: 2 * time.Hour}))
	got, err = db.DryRun(ctx, client.Policy{Prefix: "trial-", MaxAge: time.Hour})
	if err != nil || !reflect.DeepEqual(got.MissedBy, []string{"expire"}) {
		t.Errorf("got %+v, %v; want a policy whose events the group misses", got, err)
	}
}

func TestPolicies_ReturnsWhatWasSet(t *testing.T) {
	ctx := within(t)
	for _, p := range []client.Policy{
		{AllStreams: true, MaxAge: time.Hour}, {Prefix: "cart-", MaxLength: 5}, {Stream: "cart-1", MaxAge: time.Minute},
	} {
		db := clienttest.New(t)
		noError(t, db.SetPolicy(ctx, p))
		got, err := db.Policies(ctx)
		if err != nil || !reflect.DeepEqual(got, []client.ListedPolicy{{Policy: p, Complete: true}}) {
			t.Errorf("got %+v, %v; want %+v", got, err, p)
		}
	}
}
