package client

import (
	"bytes"
	"testing"
)

func TestWithoutNewWord_KeepsTheWordsOfTheUser(t *testing.T) {
	unchecked := newCommand("ETAPPEND", "UNLESS").newWord("UNCHECKED").word("TAG").word("UNCHECKED")
	before := unchecked.appendTo(nil)
	got := unchecked.withoutNewWord().appendTo(nil)
	want := newCommand("ETAPPEND", "UNLESS", "TAG", "UNCHECKED").appendTo(nil)
	if !bytes.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if after := unchecked.appendTo(nil); !bytes.Equal(after, before) {
		t.Errorf("the next attempt would send %q, want %q", after, before)
	}
}
