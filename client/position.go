package client

import (
	"errors"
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

const sinceBegins = "TIME "

// Since returns the position before the events that were stored at a time or later. Events without a commit time go
// by their timestamps: if clients set some that do not ascend, it is one of the places where they pass that time.
func Since(t time.Time) string { return sinceBegins + strconv.FormatInt(max(0, t.UnixMilli()), 10) }

// isOpen says whether the node has yet to tell which place a position stands for.
func isOpen(position string) bool {
	return position == Start || position == Latest || strings.HasPrefix(position, sinceBegins)
}

// Reached says whether a reader has come as far as an append or another event. reader is the position that a read
// model has stored, wanted that of [Client.Commit]. It asks no node. Positions of two stores give [ErrWrongPosition].
func Reached(reader, wanted string) (bool, error) {
	if reader == Start {
		return false, nil
	}
	reached, err := event.Reached(reader, wanted)
	switch {
	case errors.Is(err, event.ErrWrongPosition):
		return false, &Error{Code: "WRONGPOS", Text: err.Error()}
	case err != nil:
		return false, &Error{Code: "INVALIDARG", Text: err.Error()}
	}
	return reached, nil
}

// positionIn returns the position that a page of EPREAD has.
func positionIn(v Value) (string, error) {
	r := fieldReader{v: v}
	return r.text("position"), r.err
}
