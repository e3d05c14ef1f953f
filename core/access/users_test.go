package access

import (
	"strconv"
	"strings"
	"testing"
)

func defaultWith(t *testing.T, rights string) *Users {
	t.Helper()
	users, err := Parse("default " + rights + "\n")
	if err != nil {
		t.Fatal(err)
	}
	return users
}

func TestRenew_DeleteAndInspect(t *testing.T) {
	f := func(before, after string, wantKept bool) {
		t.Helper()
		if _, kept := defaultWith(t, after).Renew(defaultWith(t, before).Anonymous()); kept != wantKept {
			t.Errorf("from %q to %q: the login is kept: %t", before, after, kept)
		}
	}
	f("delete=a*", "", false)
	f("delete=a*", "delete=ab*", false)
	f("delete=a*", "delete=*", true)
	f("delete=a*", "admin=yes", true)
	f("admin=yes", "delete=*", false)
	f("inspect=a*", `groups=""`, false)
	f("inspect=a*", "inspect=*", true)
	f("inspect=a*", "groups=a*", true)
	f("inspect=a*", "", true)
	f("", "inspect=*", false)
	f("groups=a", "inspect=a", false)
}

func TestSeesGroup_DeleteAndInspect(t *testing.T) {
	for rights, want := range map[string]bool{
		"": true, "delete=*": false, "delete=* read=order-*": true, "inspect=mail": true, "inspect=other": false,
		"inspect=mail read=order-*": true, "inspect=mail read=other": false,
	} {
		if got := defaultWith(t, rights).Anonymous().User.SeesGroup("mail", "order-"); got != want {
			t.Errorf("%q: got %t", rights, got)
		}
	}
}

func TestParse_DeleteIsNoSwitch(t *testing.T) {
	for _, rights := range []string{"delete=yes", "inspect=YES", "delete=no", "delete=", "inspect"} {
		if _, err := Parse("default " + rights + "\n"); err == nil {
			t.Errorf("%q is accepted", rights)
		}
	}
	if u := defaultWith(t, `delete="yes"`).Anonymous().User; !u.Deletable().Cover(Pattern{Text: "yes"}) {
		t.Errorf("the name in quotes gives %s", u.Delete)
	}
}

// Each question about patterns has the answer that asking for each name gives.
func TestStreams_CoverAndOverlap(t *testing.T) {
	var patterns []Pattern
	for _, text := range []string{"", "a", "b", "ab"} {
		patterns = append(patterns, Pattern{text, false}, Pattern{text, true})
	}
	matches := func(p Pattern, name string) bool {
		return name == p.Text || p.Prefix && strings.HasPrefix(name, p.Text)
	}
	for _, right := range patterns {
		for _, asked := range patterns {
			all, some := true, false
			for _, name := range []string{"", "a", "b", "c", "ab", "ac", "bc", "abc"} {
				all = all && (!matches(asked, name) || matches(right, name))
				some = some || matches(asked, name) && matches(right, name)
			}
			if s := (Streams{right}); s.Cover(asked) != all || s.Overlap(asked) != some {
				t.Errorf("%s covers %s: %t, and overlaps it: %t", right, asked, s.Cover(asked), s.Overlap(asked))
			}
		}
	}
}

func TestSeesUser(t *testing.T) {
	for rights, seesOthers := range map[string]bool{
		"": true, "read=*": true, "read=a admin=yes": true,
		"read=a": false, "write=*": false, "read=a write=a": false, "read=a delete=a": false, "write=a delete=a": false,
	} {
		if u := defaultWith(t, rights).Anonymous().User; u.SeesUser("other") != seesOthers || !u.SeesUser(DefaultName) {
			t.Errorf("with %q, a user sees others: %t, and itself: %t", rights, u.SeesUser("other"), u.SeesUser(DefaultName))
		}
	}
	if (*User)(nil).SeesUser("") {
		t.Error("a client that has not logged in sees a user")
	}
}

func TestParse_Boundaries(t *testing.T) {
	for text, isValid := range map[string]bool{
		"default rate=" + strconv.Itoa(limitMax): true, `default groups=""x`: false, "default groups=": false,
		"default other=yes": false, "default admin yes": false,
	} {
		if _, err := Parse(text + "\n"); (err == nil) != isValid {
			t.Errorf("%q: %v", text, err)
		}
	}
	for length, isValid := range map[int]bool{0: false, 1: true, nameMax: true, nameMax + 1: false} {
		if ValidName(strings.Repeat("a", length)) != isValid {
			t.Errorf("a name of %d letters is valid: %t", length, !isValid)
		}
	}
}

func TestCurrent(t *testing.T) {
	current, users := new(Current), defaultWith(t, "read=a")
	current.Set(Policy{Users: users})
	if current.Get().Users != users || (*Current)(nil).Get().Users != Everybody {
		t.Error("the policy has other users than were set, or than everybody")
	}
}
