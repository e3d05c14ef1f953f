package client

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
)

const requestHashField = "$requestHash"

// WithContent returns the same transaction for a request with some content, such as its path and its body. A call then
// fails with [ErrIDConflict] if the id was used with other content, or for another stream or key. It stores a hash in
// the metadata, and first looks for that in all partitions.
//
// That hash has no key, and stays with an event that outlives [Client.Forget], where it confirms a guess of the
// content. So if the request has personal data or a password, pass an HMAC of it.
//
// The search for the hash needs all buckets, so the call fails while one is unavailable.
//
// Two simultaneous requests with the same id and different content can both succeed if they write to different
// partitions. Nothing is checked if the first call's first event is deleted, has no hash, or is one that the user may
// not read. A commit with other data then still fails with IDCONFLICT while the first call's events exist.
func (o *Once) WithContent(content []byte) *Once {
	return &Once{c: o.c, cause: o.cause, step: o.step, content: new(string(content))}
}

// hashFor returns "" without content. clients/cases/README.md specifies the hash.
func (o *Once) hashFor(target string) string {
	if o.content == nil {
		return ""
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %s\x00%s", o.ID(), target, *o.content))
	return hex.EncodeToString(sum[:16])
}

// checkingReuse runs a call, unless its id is that of another request.
func (o *Once) checkingReuse(ctx context.Context, target string, call func() (Outcome, error)) (Outcome, error) {
	if _, err := o.checkContent(ctx, target); err != nil {
		return Outcome{}, err
	}
	if first := o.c.requests.purposeOf(o.ID()); first != "" && first != target {
		mistake := fmt.Sprintf("one request id is used for two streams or keys, so a transaction can be lost or stored "+
			"twice; give %q and %q a Step each", first, target)
		if err := o.c.suspect(mistake); err != nil {
			return Outcome{}, err
		}
	}
	outcome, err := call()
	if outcome.Repeated { // the other request may have come after the first check
		if _, err := o.checkContent(ctx, target); err != nil {
			return Outcome{}, err
		}
	}
	if !o.cause.isJob() && (outcome.Repeated || len(outcome.Events) > 0) {
		o.c.requests.first(o.ID(), target)
	}
	return outcome, err
}

// checkContent returns the name of the first event if its stored hash proves that the request has come before.
func (o *Once) checkContent(ctx context.Context, target string) (name string, _ error) {
	if o.content == nil {
		return "", nil
	}
	e, _, err := o.c.Get(ctx, o.ID())
	if err != nil && !errors.Is(err, ErrNoPerm) { // a user who may read only some streams gets that in place of null
		return "", err
	}
	stored := objectOf(e.Metadata).text(requestHashField)
	if stored == "" {
		return "", nil
	}
	if stored != o.hashFor(target) {
		return "", &Error{Code: "IDCONFLICT", Text: "the id of this request was used with other content, or for " +
			"another stream or key: give each request an id of its own, and each of its transactions a Step"}
	}
	return e.Name, nil
}

// isRepeat reports whether the transaction that has the ids of a request's events has come from the same request,
// although its bytes differ.
func (o *Once) isRepeat(ctx context.Context, target string, effects []NewEvent) (bool, error) {
	if o.content != nil {
		name, err := o.checkContent(ctx, target)
		return name == effects[0].Name, err
	}
	if !slices.ContainsFunc(effects, func(e NewEvent) bool { return e.of != nil }) {
		return false, nil
	}
	key, _ := keyOfFirst(effects)
	for n := 0; ; n++ {
		stored, found, err := o.c.get(ctx, o.cause.idOf(o.step, n), key)
		if err != nil && !errors.Is(err, ErrNoPerm) { // a user who may read only some streams gets that in place of null
			return false, err
		}
		if n == len(effects) { // the stored transaction must end here, too
			return !found, nil
		}
		if !found || stored.PartitionKey != key || !effects[n].isStoredAs(stored) {
			return false, nil
		}
	}
}

// isStoredAs takes a new event with its final metadata.
func (e *NewEvent) isStoredAs(stored Event) bool {
	if e.Stream != stored.Stream || e.Name != stored.Name || !e.storedDue().Equal(stored.Due) {
		return false
	}
	if e.of == nil {
		return bytes.Equal(e.Payload, stored.Payload) && slices.Equal(e.Tags, stored.Tags)
	}
	return e.of.hasSameData(stored, Event{Name: e.Name, Metadata: e.Metadata, Payload: e.Payload})
}
