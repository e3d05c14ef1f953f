package client

import (
	"bytes"
	"testing"
)

func TestWithoutStrict_KeepsTheWordsOfTheUser(t *testing.T) {
	strict := newCommand("ETAPPEND", "UNLESS", "STRICT", "TAG", "STRICT")
	before := strict.appendTo(nil)
	got, want := withoutStrict(strict).appendTo(nil), newCommand("ETAPPEND", "UNLESS", "TAG", "STRICT").appendTo(nil)
	if !bytes.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if after := strict.appendTo(nil); !bytes.Equal(after, before) {
		t.Errorf("the next attempt would send %q, want %q", after, before)
	}
}
