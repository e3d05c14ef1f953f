package client

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"sierradb/core/event"
)

// Positions that no event has.
const (
	Start  = ""       // before the first event
	Latest = "LATEST" // behind all events that are there when the loop begins
)

// Beginning is the [Group.From] of a group that is to deliver all stored events. [Start] can't say that, because it is
// also the value of a From that was left out.
const Beginning = "0"

const (
	sinceBegins = "TIME "
	// typesBegin begins the checkpoint of an exhaustive read model. Hashes, a space and the position follow.
	typesBegin = "types "
)

// Since returns the position before the events that were stored at a time or later. Events without a commit time go
// by their timestamps: if these are far out of order, it is one of the places where they pass that time.
func Since(t time.Time) string { return sinceBegins + strconv.FormatInt(max(0, t.UnixMilli()), 10) }

// isOpen says whether the node has yet to tell which place a position stands for.
func isOpen(position string) bool {
	return position == Start || position == Latest || strings.HasPrefix(position, sinceBegins)
}

// Reached says whether a reader has come as far as an append or another event. reader is the position that a read
// model has stored, wanted that of [Client.Commit]. It asks no node. Positions of two stores give [ErrWrongPosition].
//
// After a restore, the result can be true for an append that the reader has never seen. A read model's wait does not
// have that flaw.
func Reached(reader, wanted string) (bool, error) {
	if reader == Start {
		return false, nil
	}
	_, reader, _ = splitCheckpoint(reader)
	_, wanted, _ = splitCheckpoint(wanted)
	reached, err := event.Reached(reader, wanted)
	switch {
	case errors.Is(err, event.ErrWrongPosition):
		return false, &Error{Code: "WRONGPOS", Text: err.Error()}
	case err != nil:
		return false, &Error{Code: "INVALIDARG", Text: err.Error()}
	}
	return reached, nil
}

// Refilter returns a position that a reader or a new group with any filter can continue from. The events before it stay
// behind it, even if the new filter matches them. It asks no node.
func Refilter(position string) (string, error) {
	_, position, _ = splitCheckpoint(position)
	if isOpen(position) {
		return position, nil
	}
	if _, err := Reached(position, position); err != nil {
		return "", err
	}
	if digestOf(position) == "" {
		return position, nil
	}
	return withDigest(position, ""), nil
}

// In the position of a reader, an odd number at selectionAt says that the digest of a filter follows that number.
const ofReader, selectionAt, digestLen = 1, 5, 4

// digestOf returns the digest of the filter that a valid position is for, or nothing.
func digestOf(position string) string {
	b, _ := base64.RawURLEncoding.DecodeString(position)
	if len(b) <= selectionAt || b[0] != ofReader || b[selectionAt]&1 == 0 {
		return ""
	}
	_, n := binary.Uvarint(b[selectionAt:])
	return string(b[selectionAt+n:][:digestLen])
}

// withDigest returns the valid position of a reader as the filter with a digest takes it.
func withDigest(position, digest string) string {
	b, _ := base64.RawURLEncoding.DecodeString(position)
	_, n := binary.Uvarint(b[selectionAt:])
	b[selectionAt] = b[selectionAt]&^1 | byte(len(digest)/digestLen)
	at := selectionAt + n
	return base64.RawURLEncoding.EncodeToString(slices.Replace(b, at, at+len(digestOf(position)), []byte(digest)...))
}

// splitCheckpoint returns the hashes of the types that a checkpoint lists, if it has that form, and its position.
func splitCheckpoint(stored string) (hashes []string, position string, isListed bool) {
	rest, isListed := strings.CutPrefix(stored, typesBegin)
	if !isListed {
		return nil, stored, false
	}
	list, position, _ := strings.Cut(rest, " ")
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' }), position, true
}

// positionIn returns the position that a page of EPREAD has.
func positionIn(v Value) (string, error) {
	r := fieldReader{v: v}
	return r.text("position"), r.err
}
