package main

import (
	"strings"
	"testing"
)

func TestSummarize(t *testing.T) {
	one := func(in string, want reply) {
		t.Helper()
		if got := summarize([]byte(in)); got != want {
			t.Errorf("summarize(%q) = %+v, want %+v", in, got, want)
		}
	}
	one("+OK\r\n", reply{kind: '+', items: -1})
	one(":-5\r\n", reply{kind: ':', items: -1})
	one("$5\r\na\r\nbc\r\n", reply{kind: '$', items: -1})
	one("$0\r\n\r\n", reply{kind: '$', items: -1})
	one("$-1\r\n", reply{kind: '$', null: true, items: -1})
	one("_\r\n", reply{kind: '_', null: true, items: -1})
	one("*-1\r\n", reply{kind: '*', null: true, items: 0})
	one("*0\r\n", reply{kind: '*', items: 0})
	one("*2\r\n*1\r\n:1\r\n$1\r\nx\r\n", reply{kind: '*', items: 2})
	one("%1\r\n$3\r\n*7\r\r\n_\r\n", reply{kind: '%', items: -1})

	// The page of a scan: a map with the events as its second value.
	one("%2\r\n+has_more\r\n#t\r\n+events\r\n*2\r\n%1\r\n+a\r\n:1\r\n%1\r\n+a\r\n:2\r\n", reply{kind: '%', items: 2})

	// A packed page has a head for each event.
	one("%3\r\n+data\r\n$5\r\nheads\r\n$9\r\nhead_size\r\n:2\r\n+heads\r\n$6\r\naabbcc\r\n", reply{kind: '%', items: 3})

	one("-ERR no\r\n", reply{kind: '-', items: -1, failed: "ERR no"})
	one("-\r\n", reply{kind: '-', items: -1, failed: "an error without a text"})
	one("!5\r\nERR x\r\n", reply{kind: '!', items: -1, failed: "5\r\nERR x"})
}

func TestSummarize_AllocatesNothing(t *testing.T) {
	page := []byte("%2\r\n+has_more\r\n#t\r\n+events\r\n*100\r\n" + strings.Repeat("%1\r\n+payload\r\n$3\r\nabc\r\n", 100))
	if n := testing.AllocsPerRun(100, func() {
		if rep := summarize(page); rep.items != 100 {
			t.Fatalf("summary %+v, want 100 items", rep)
		}
	}); n != 0 {
		t.Errorf("a summary allocates %v times", n)
	}
}
