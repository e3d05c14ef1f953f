package cli

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core"
	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/node"
)

func TestTrustedList(t *testing.T) {
	at(t, "sierradb.toml", `network.trusted = "10.0.0.0/8"`)
	f := func(want, variable string, args ...string) {
		t.Helper()
		if got := mustLoad(t, []string{variable}, args...).trustedList(); got != want {
			t.Errorf("with %s %q, the server trusts %q, want %q", variable, args, got, want)
		}
	}
	f("10.0.0.0/8", "")
	f("subnet", trustedVariable+"=subnet")
	f("10.0.0.0/8,gateway", containerKey.name+"=gateway")
	f("10.0.0.0/8", containerKey.name+"=gateway", "--tls-cert", "cert", "--tls-key", "key")
	if got := runWith([]string{trustedVariable + "=app-1"}, "config"); !strings.Contains(got.stderr, "no IP address") {
		t.Errorf("a host name gives %+v", got)
	}
}

// TestImage_TrustsItsHost: "docker run -p" must serve the host without a setting, and no other container.
func TestImage_TrustsItsHost(t *testing.T) {
	variable := regexp.MustCompile(containerKey.name + `=\S+`).FindString(repositoryFile(t, "Dockerfile"))
	at(t)
	c := mustLoad(t, []string{variable})
	if !strings.Contains(c.trustedList(), "gateway") || c.trustedNetworks().Trusts(netip.MustParseAddr("172.17.254.3")) {
		t.Errorf("the image trusts %q", c.trustedList())
	}
}

func createStore(t *testing.T, dir string, format segment.StoreFormat) {
	t.Helper()
	founding := core.NewFounding(actor.NewRand(1), 1)
	founding.Format = format
	db, err := node.Open(dir, node.Options{Buckets: 1, Founding: founding})
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestCheckClients(t *testing.T) {
	at(t)
	createStore(t, "old", segment.Format7)
	createStore(t, "new", segment.Format8)
	connected := []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("203.0.113.7")}
	f := func(connected []netip.Addr, wantErr, wantWarning, args string) {
		t.Helper()
		var log strings.Builder
		err := mustLoad(t, nil, strings.Fields(args)...).checkClients(connected, newCommandLogger(&log))
		if (err == nil) != (wantErr == "") || !strings.Contains(fmt.Sprint(err), wantErr) ||
			(log.Len() == 0) != (wantWarning == "") || !strings.Contains(log.String(), wantWarning) {
			t.Errorf("%s: %v and the log %q, want %q and %q", args, err, &log, wantErr, wantWarning)
		}
	}
	const refused = "connected from 203.0.113.7: add"
	f(connected, refused, "", "-d old")
	f(connected, refused, "", "-d old --set network.trusted=203.0.113.8")
	f(connected, "has no users", "", "-d old --tls-cert cert --tls-key key")
	f(connected, "has no certificate", "", "-d old --users users")
	f(nil, "", trustedVariable, "-d old")
	f(connected, "", refused, "-d new")

	f(connected, "", "", "-d old --set network.trusted=203.0.113.0/24")
	f(connected, "", "", "-d old --users users --tls-cert cert --tls-key key")
	f(connected, "", "", "-d old --users users --set tls.optional=true")
	f(nil, "", "", "-d old --client-address 127.0.0.1:9090")
	f(nil, "", "", "-d new")
	f(connected, "", "", "-d missing")
}

func TestConnectedTo(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has the table")
	}
	ln, err := listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 3, 4)}}
	nc, err := dialer.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	accepted, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	for host, want := range map[string]bool{"127.0.0.1": true, "0.0.0.0": true, "": true, "127.0.0.2": false} {
		got := connectedTo(strings.Replace(ln.Addr().String(), "127.0.0.1", host, 1))
		if slices.Contains(got, netip.MustParseAddr("127.0.3.4")) != want {
			t.Errorf("%v are connected to the host %q", got, host)
		}
	}
}

func TestParseSocket_IPv6(t *testing.T) {
	for text, want := range map[string]string{
		"0000000000000000FFFF0000077100CB:2382": "203.0.113.7:9090",
		"B80D0120000000000000000009000000:2382": "[2001:db8::9]:9090",
	} {
		if got := parseSocket(text).String(); got != want {
			t.Errorf("%s is read as %s, want %s", text, got, want)
		}
	}
}

func TestConfigCheck_NamesReadersBeforeTheUpgrade(t *testing.T) {
	users := "mailer # read=order-*\naudit # read=* groups=\"\"\napp # read=* write=*\nmonitor #\n"
	at(t, "users", strings.ReplaceAll(users, "#", access.HashOf("pw").String()))
	for format, want := range map[segment.StoreFormat]bool{segment.Format7: true, segment.Format8: false} {
		dir := fmt.Sprint(format)
		createStore(t, dir, format)
		got := wantRun(t, cmdline.ExitOK, "are valid", "config", "--check", "-d", dir, "--users", "users",
			"--client-address", "127.0.0.1:0")
		if strings.HasSuffix(got.stderr, " users=mailer\n") != want {
			t.Errorf("in format %d, the check says %q", format, got.stderr)
		}
	}
}
