package access

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// withHashes puts the hashes of the passwords a and b into a file.
var withHashes = strings.NewReplacer("#A", HashOf("a").String(), "#B", HashOf("b").String()).Replace

func mustParse(t *testing.T, text string) *Users {
	t.Helper()
	users, err := Parse(withHashes(text))
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	return users
}

func TestParse(t *testing.T) {
	f := func(line, want string) {
		t.Helper()
		u := mustParse(t, "# users\n\n"+line+"\n ").Login("app", "a").User
		if u == nil {
			t.Fatalf("%q: app can't log in", line)
		}
		if got := fmt.Sprintf("%s|%s|%t", u.Read, u.Write, u.Admin); got != want {
			t.Errorf("%q is read as %s, want %s", line, got, want)
		}
	}
	f("app #A", "||false")
	f("app #B #A read=* write=* admin=yes", "*|*|true")
	f("\tapp\u00a0READ=order-*,prices  #A Admin=No # write=*", "order-*,prices||false")
	f("app "+strings.ToUpper(withHashes("#A"))+" write=größe,a#b,x=y", "|größe,a#b,x=y|false")
	f(`app #A read="a, b"*,"c\*","d*e","\"\\"`, `"a, b"*,"c*","d*e","\"\\"||false`)
}

func TestParse_Mistakes(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		_, err := Parse(withHashes(text))
		if err == nil || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
	f("", "1:1: expected at least one user")
	f("#app #A\n", "1:1: expected at least one user")
	f("app #A\n app #B\n", "2:2: an earlier line")
	f("app:secret\n", "1:1: expected a name")
	f("jörg secret\n", "1:6: expected #HASH")
	f("app #secret\n", "1:5: expected # and 64")
	f("default # secret read=*\n", "1:9: expected # and 64")
	f("default read=* # "+withHashes("#A")[1:]+"\n", "1:16: expected # and 64")
	f("app read=*\n", "1:4: expected # and 64")
	f("app #A #B #A\n", "1:137: a user has two")
	f("app "+HashOf("").String()+"\n", "1:5: this is the hash of an empty")
	f("default read=a read=b\n", "1:16: this right is given twice")
	f("default admin=secret\n", "1:9: expected admin=yes")
	f("default read=a, b\n", "1:16: expected the name")
	f("default read=a\u200b\n", "1:14: this name has an invisible")
	f("default read=*-log\n", "1:15: expected a comma")
	f("default read='a'\n", "1:14: expected a comma")
	f("default read=“a”\n", "1:14: expected a comma")
	f("default read=\"a*\"\n", "1:16: write * behind")
	f("default read=\"a\\\n", "1:14: expected a closing")
	f("default read=gr\xf6\xdfe\n", "1:14: expected UTF-8")
}

func TestUsers_Renew(t *testing.T) {
	before := mustParse(t, "app #A read=order-* admin=yes\n")
	f := func(line string, stays bool, changed string) {
		t.Helper()
		now := mustParse(t, line+"\n")
		if _, ok := now.Renew(before.Login("app", "a")); ok != stays || strings.Join(now.Changed(before), " ") != changed {
			t.Errorf("%q: the login stays: %t, changed are %q", line, ok, now.Changed(before))
		}
	}
	f("app admin=yes read=order-*,order-1 #A\nnew #B", true, "new")
	f("app #B #A read=ord* write=x admin=yes", true, "app")
	f("app #B read=order-* admin=yes", false, "app")
	f("app #A read=order- admin=yes", false, "app")
	f("app #A read=order-*", false, "app")
	f("default read=* admin=yes", false, "app default")
}

// Zeros are what somebody may write to lock a user out.
func TestUsers_HashOfZeros(t *testing.T) {
	if mustParse(t, "default "+Hash{}.String()+" read=*\n").Anonymous().User != nil {
		t.Error("no password is taken for the one whose hash is zeros")
	}
}

func FuzzParse(f *testing.F) {
	f.Add(withHashes("# c\napp #A read=a*,\"b \\*\"* admin=yes # c\ndefault\n"))
	f.Fuzz(func(t *testing.T, text string) {
		_, err := Parse(text)
		if e, ok := errors.AsType[*SyntaxError](err); err != nil && (!ok || e.Line > 1+strings.Count(text, "\n")) {
			t.Errorf("%v names no line of the file", err)
		}
	})
}

func TestParse_Groups(t *testing.T) {
	f := func(rights, uses, sees string) {
		t.Helper()
		u := mustParse(t, "app #A "+rights+"\n").Login("app", "a").User
		var used, seen []string
		for _, name := range []string{"billing", "mail-1"} {
			if u.MayUseGroup(name) {
				used = append(used, name)
			}
			if u.SeesGroup(name, "order-") {
				seen = append(seen, name)
			}
		}
		if strings.Join(used, " ") != uses || strings.Join(seen, " ") != sees {
			t.Errorf("%s: the user may use %q, and sees %q", rights, used, seen)
		}
	}
	f("read=*", "billing mail-1", "billing mail-1")
	f("read=* groups=mail-*,billing-2", "mail-1", "mail-1")
	f(`groups="" read=*`, "", "")
	f("read=cart-*", "billing mail-1", "")
	f("write=order-*", "billing mail-1", "")
	f("", "billing mail-1", "billing mail-1")
	f(`groups=""`, "", "")
}

func TestUsers_RenewGroups(t *testing.T) {
	f := func(was, is string, stays bool) {
		t.Helper()
		login := mustParse(t, "app #A "+was+"\n").Login("app", "a")
		if _, ok := mustParse(t, "app #A "+is+"\n").Renew(login); ok != stays {
			t.Errorf("from %q to %q, the login stays: %t", was, is, ok)
		}
	}
	f("", "groups=a", false)
	f("groups=a", `groups=""`, false)
	f(`groups=""`, "groups=a", true)
	f("groups=a", "write=a", true)
	f("groups=a", "", false)
	f(`groups=""`, "", true)
	f("", "groups=*", true)
}

func TestParse_WarnsOfAKeywordAmongNames(t *testing.T) {
	f := func(rights string, want int) {
		t.Helper()
		if got := mustParse(t, "default "+rights+"\n").Warnings(); len(got) != want {
			t.Errorf("%s has the warnings %v, want %d", rights, got, want)
		}
	}
	f("write=prices,rate=100", 1)
	f("write=prices;rate=100", 1)
	f("read=*,WRITE=*,admin=yes", 2)
	f("read=write=*", 1)
	f(`write=prices,"rate=100",rate,unread=1 rate=100`, 0)
}
