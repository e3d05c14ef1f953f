package client

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
)

// TestParseAddresses runs the cases that all clients share.
func TestParseAddresses(t *testing.T) {
	text, err := os.ReadFile("../clients/cases/addresses.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases []struct {
		Input, Error, User, Password string
		TLS, Spread                  bool
		Addresses                    []string
	}
	if err := json.Unmarshal(text, &cases); err != nil {
		t.Fatal(err)
	}
	if len(cases) < 50 {
		t.Fatalf("there are %d cases: this test does not see them", len(cases))
	}
	for _, c := range cases {
		o := Options{Addr: c.Input}
		addresses, err := nodesOf(&o)
		if err == nil && (o.User != c.User || o.Password != c.Password || (o.TLS != nil) != c.TLS) {
			t.Errorf("%q: got %v with the password %q", c.Input, o, o.Password)
		}
		if bare, err := ParseAddresses(c.Input, 9090); (c.Password != "" || c.TLS) && err == nil {
			t.Errorf("%q: ParseAddresses drops the login, and returns %q", c.Input, bare)
		}
		if spreads, _ := optionsIn(c.Input); spreads != c.Spread {
			t.Errorf("%q: got spread=%t", c.Input, spreads)
		}
		switch {
		case !slices.Equal(addresses, c.Addresses):
			t.Errorf("%q: got %q (%v), want %q", c.Input, addresses, err, c.Addresses)
		case c.Addresses == nil && (c.Error == "" || err == nil || !strings.Contains(err.Error(), c.Error)):
			t.Errorf("%q: got error %v, want one with %q", c.Input, err, c.Error)
		case err != nil && strings.Contains(err.Error(), "secret"):
			t.Errorf("%q: the error shows the password: %v", c.Input, err)
		}
	}
	if a, err := ParseAddresses("db1,[::1]", 7100); err != nil || !slices.Equal(a, []string{"db1:7100", "[::1]:7100"}) {
		t.Errorf("with another port: got %q, %v", a, err)
	}
}

func TestOptions_TakeANameWhosePasswordIsAnOption(t *testing.T) {
	o := Options{Addr: "redis://app@db1", Password: "secret"}
	if _, err := nodesOf(&o); err != nil || o.User != "app" {
		t.Errorf("got the user %q, %v", o.User, err)
	}
	if got := (Options{Addr: "redis://secret@db1"}).String(); strings.Contains(got, "secret") {
		t.Errorf("a name that may be a password is printed: %s", got)
	}
}

func TestOptions_HidePassword(t *testing.T) {
	for _, o := range []Options{{Addr: "redis://app:secret@db1"}, {Addr: "db1", Password: "secret"}} {
		c, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		for _, v := range []any{o, &o, c} {
			fmt.Fprintf(&out, "%v %+v %#v\n", v, v, v)
			slog.New(slog.NewJSONHandler(&out, nil)).Info("connecting", "to", v)
		}
		if got := out.String(); strings.Contains(got, "secret") || !strings.Contains(got, "db1") {
			t.Errorf("want the address without the password:\n%s", got)
		}
		c.Close()
	}
	if got := (Options{Addr: "redis://app:secret"}).String(); strings.Contains(got, "secret") {
		t.Errorf("a URL without a host is printed with its password: %s", got)
	}
}
