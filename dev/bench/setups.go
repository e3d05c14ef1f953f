package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"sierradb/internal/testkit/servertest"
)

// A setup is a way to run a single server, and a value of --setups.
type setup struct {
	name, label   string
	settings, env []string
	isSecure      bool // clients use TLS and log in
	hasArchive    bool
	// isSustained replaces the rounds with one long load. A server that takes turns does most of the work for its
	// archive outside its own turns.
	isSustained bool
}

const (
	productionLabel = "production"
	sustainedLabel  = "production, sustained"
)

var setups = []setup{
	{name: "default", label: "default"},
	{name: "cores", label: "`GOMAXPROCS=8`", env: []string{"GOMAXPROCS=8"}},
	{name: "tls", label: "TLS and users", isSecure: true},
	{name: "checklist", label: productionLabel, settings: withBuckets(32), isSecure: true, hasArchive: true},
	{name: "sustained", label: sustainedLabel, settings: withBuckets(32), isSecure: true, hasArchive: true,
		isSustained: true},
}

func setupNames() (names []string) {
	for _, s := range setups {
		names = append(names, s.name)
	}
	return names
}

// selectedSetups returns one setup for each count of --buckets, or else those of --setups.
func (o *options) selectedSetups() (selected []setup) {
	for _, n := range o.buckets {
		selected = append(selected, setup{label: fmt.Sprint(n, " buckets"), settings: withBuckets(n)})
	}
	isOmitted := func(s setup) bool { return !slices.Contains(o.setups, s.name) }
	return orElse(selected, slices.DeleteFunc(slices.Clone(setups), isOmitted)...)
}

// startSetup starts a single server, or returns nil if binary is "".
func (b *bench) startSetup(ctx context.Context, binary string, s setup) (*cluster, error) {
	if binary == "" {
		return nil, nil
	}
	c := b.newCluster(binary, s.settings...)
	c.env = s.env
	if s.hasArchive {
		archive := filepath.Join(c.dir, "archive")
		if err := os.MkdirAll(archive, 0o700); err != nil {
			return nil, err
		}
		c.settings = append(c.settings, b.shippingTo(&archiveTarget{to: archive})...)
	}
	if !s.isSecure {
		return c, c.startSingle(ctx)
	}
	certificate, config, err := newCertificate(c.dir)
	if err != nil {
		return nil, err
	}
	const user = "app"
	users, err := writeUsers(c.dir, user)
	if err != nil {
		return nil, err
	}
	if err := c.startSingle(ctx, "tls.cert="+certificate, "tls.key="+certificate, "auth.users="+users); err != nil {
		return nil, err
	}
	c.nodes[0].tls = config
	c.nodes[0].user = user
	return c, nil
}

// newCertificate returns a file with a certificate and its key, and the settings of a client that trusts it. Each
// sample has new connections, so they use the cheapest handshake.
func newCertificate(dir string) (path string, _ *tls.Config, _ error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", nil, err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", nil, err
	}
	if path, err = servertest.WriteCertificate(dir, key); err != nil {
		return "", nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	config.CurvePreferences = []tls.CurveID{tls.X25519}
	text, err := os.ReadFile(path)
	config.RootCAs.AppendCertsFromPEM(text)
	return path, config, err
}
