package access

import "testing"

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
