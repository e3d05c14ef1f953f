package cli

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
)

func TestClusterAddresses(t *testing.T) {
	at(t)
	f := func(args, want string) {
		t.Helper()
		c, got := mustLoad(t, nil, strings.Fields(args)...), ""
		if c.isJoinable() {
			got = strings.Join(c.clusterAddresses(c.Cluster.SecretFile != ""), " ")
		}
		if got != want {
			t.Errorf("with %q a node would listen at %q, want %q", args, got, want)
		}
	}
	f("", "")
	f("--cluster-address /ip4/0.0.0.0/tcp/0", "")
	f("--cluster-address 0.0.0.0:7200", "127.0.0.1:7200")
	f("--join localhost:7200", "127.0.0.1:0")
	f("--secret-file s", "0.0.0.0:7100 0.0.0.0:0")
	f("--secret-file s --join db1", "0.0.0.0:7100 0.0.0.0:0")
	f("--secret-file s --join db1,127.0.0.1", "0.0.0.0:0")
	f("--secret-file s --cluster-address 0.0.0.0:7200", "0.0.0.0:7200")
	f("--secret-file s --node-count 3", "0.0.0.0:0")
}

func TestListenAtFirst(t *testing.T) {
	taken, err := listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	var log bytes.Buffer
	ln, err := listenAtFirst([]string{taken.Addr().String(), "127.0.0.1:0"}, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	ln.Close()
	if !strings.Contains(log.String(), taken.Addr().String()+": address already in use") {
		t.Errorf("the log does not say why another port is taken: %s", &log)
	}
}
