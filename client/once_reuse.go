package client

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
)

const requestHashField = "$requestHash"

// WithContent returns the same transaction for a request with some content, such as its path and its body. A call then
// fails with [ErrIDConflict] if the id was used with other content, or for another stream or key. It stores a hash in
// the metadata, and first looks for that in all partitions.
//
// That hash has no key, and stays with an event that outlives [Client.Forget], where it confirms a guess of the
// content. So if the request has personal data or a password, pass an HMAC of it.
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

// checkingReuse runs a call, and notices if its id is that of another request.
func (o *Once) checkingReuse(ctx context.Context, target string, call func() (Outcome, error)) (Outcome, error) {
	if _, err := o.checkContent(ctx, target); err != nil {
		return Outcome{}, err
	}
	outcome, err := call()
	if outcome.Repeated { // the other request may have come after the first check
		if _, err := o.checkContent(ctx, target); err != nil {
			return Outcome{}, err
		}
	}
	if !o.cause.isJob() && (outcome.Repeated || len(outcome.Events) > 0) {
		if first := o.c.requests.first(o.ID(), target); first != target {
			o.c.warn(fmt.Sprintf("one request id is used for two streams or keys, so a transaction can be lost or stored "+
				"twice; give %q and %q a Step each", first, target))
		}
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
