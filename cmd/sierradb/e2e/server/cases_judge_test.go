package server

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
)

// judge compares what a step gave with what it should, and returns the difference.
func (s *caseStep) judge(got any, err error) string {
	if s.Fails != "" {
		var ofNode *client.Error
		code := fmt.Sprint(err)
		if errors.Is(err, client.ErrClosed) {
			code = "CLOSED"
		} else if errors.Is(err, client.ErrConnection) {
			code = "CONNECTION"
		} else if errors.Is(err, client.ErrIncompleteHistory) {
			code = "INCOMPLETE"
		} else if errors.As(err, &ofNode) {
			code = ofNode.Code
		}
		var matched *client.MatchedError
		if code == "MATCHED" && (!errors.As(err, &matched) || matched.Sequence != s.Sequence) {
			return fmt.Sprintf("got %v, want a match at sequence %d", err, s.Sequence)
		}
		var version *client.VersionError
		if code != s.Fails || code == "WRONGVER" && (!errors.As(err, &version) || version.Empty != (s.Current == nil) ||
			s.Current != nil && version.Version != uint64(*s.Current)) {
			return fmt.Sprintf("got %v, want %s at %v", err, s.Fails, s.Current)
		}
		return ""
	}
	if err != nil {
		return err.Error()
	}
	var differ string
	switch got := got.(type) {
	case []client.Event:
		differ = each(s.Gives, got, sameEvent)
		transactions := map[uuid.UUID]bool{}
		for _, e := range got {
			transactions[e.TransactionID] = true
		}
		if s.Transactions > 0 && len(transactions) != s.Transactions {
			return fmt.Sprintf("got %d transactions, want %d", len(transactions), s.Transactions)
		}
	case client.Event:
		differ = each(json.RawMessage("["+string(s.Gives)+"]"), []client.Event{got}, sameEvent)
	case []client.ListedStream:
		type stream struct {
			ID      caseText
			Version caseNumber
		}
		differ = each(s.Gives, got, func(want stream, got client.ListedStream) bool {
			return string(want.ID) == got.ID && uint64(want.Version) == got.Version
		})
	case []string:
		differ = each(s.Gives, got, func(want, got string) bool { return want == got })
	case nil:
		if len(s.Gives) > 0 && string(s.Gives) != "null" {
			differ = "nothing"
		}
	default:
		if text, _ := json.Marshal(got); string(text) != strings.ReplaceAll(string(s.Gives), " ", "") {
			differ = string(text)
		}
	}
	if differ != "" {
		return fmt.Sprintf("got %.300s, want %.300s", differ, s.Gives)
	}
	return ""
}

// each returns the first item that differs from what is wanted, or a text if there are more or fewer.
func each[W, T any](wanted json.RawMessage, got []T, same func(W, T) bool) string {
	var want []W
	dec := json.NewDecoder(bytes.NewReader(wanted))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&want); err != nil {
		return err.Error()
	}
	for i := range min(len(want), len(got)) {
		if !same(want[i], got[i]) {
			return fmt.Sprintf("%+v as number %d", got[i], i)
		}
	}
	if len(want) != len(got) {
		return fmt.Sprintf("%d of them", len(got))
	}
	return ""
}

func sameEvent(want caseEvent, got client.Event) bool {
	text := func(want *caseText, got []byte) bool { return want == nil || bytes.Equal(*want, got) }
	return text(want.Stream, []byte(got.Stream)) && text(want.Name, []byte(got.Name)) &&
		text(want.Payload, got.Payload) &&
		text(want.Metadata, got.Metadata) && (want.ID == nil || *want.ID == got.ID) &&
		(want.Version == nil || uint64(*want.Version) == got.Version) &&
		(want.Partition == nil || uint64(*want.Partition) == uint64(got.Partition)) &&
		(want.Sequence == nil || uint64(*want.Sequence) == got.Sequence) &&
		(want.Time == nil || *want.Time == got.Time.UnixMilli()) &&
		(want.Due == nil || want.due().Equal(got.Due)) &&
		(!want.Committed || time.Since(got.CommitTime).Abs() < time.Hour) &&
		(want.Key == nil || *want.Key == got.PartitionKey) &&
		(want.Tags == nil || slices.Equal(want.tags(), got.Tags)) &&
		(want.Data == nil || sameValue([]byte(*want.Data), got.Payload))
}

// sameValue compares two JSON texts by their values, without rounding numbers.
func sameValue(a, b []byte) bool {
	var values [2]any
	for i, text := range [][]byte{a, b} {
		dec := json.NewDecoder(bytes.NewReader(text))
		dec.UseNumber()
		if dec.Decode(&values[i]) != nil {
			return false
		}
	}
	return reflect.DeepEqual(values[0], values[1])
}
