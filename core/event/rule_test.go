package event

import "testing"

func TestRule_Overrules(t *testing.T) {
	f := func(wide, narrow Rule, want bool) {
		t.Helper()
		if got := wide.Overrules(narrow); got != want {
			t.Errorf("%s overrules %s: %t, want %t", wide.Words(), narrow.Words(), got, want)
		}
	}
	wide := Rule{Prefix: "log-", MaxAge: 2000, MaxLength: 5}
	f(wide, Rule{Prefix: "log-a", MaxAge: 2000, MaxLength: 5}, false)
	f(wide, Rule{Prefix: "log-a", MaxAge: 2001, MaxLength: 5}, true)
	f(wide, Rule{Prefix: "log-a", MaxAge: 1000, MaxLength: 6}, true)
	f(wide, Rule{Prefix: "log-a", MaxAge: 1000}, true)
	f(wide, Rule{Prefix: "log-a", MaxLength: 1}, true)
	f(wide, Rule{Prefix: "log-", MaxLength: 9, Exact: true}, true)
	f(wide, Rule{Prefix: "log-", MaxLength: 9}, false)
	f(wide, Rule{Prefix: "log", MaxLength: 9}, false)
	f(wide, Rule{Prefix: "log-a"}, false)
	f(Rule{Prefix: "log-", MaxLength: 1, Exact: true}, Rule{Prefix: "log-", MaxLength: 9}, false)
}
