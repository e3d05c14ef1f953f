package main

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"sync"

	"sierradb/internal/testkit/servertest"
)

// handshakes lets many clients connect to one node at once, with TLS.
func (t *trial) handshakes(ctx context.Context) error {
	clients := max(1, int(1000*t.overloadScale))
	path, config, err := rsaCertificate(t.dir)
	if err != nil {
		return err
	}
	c := t.newCluster(t.binary, "tls.cert="+path, "tls.key="+path)
	if err := t.start(ctx, c); err != nil {
		return err
	}
	ctx, disconnect := context.WithCancel(ctx)
	defer disconnect()
	w := watchAll(c)
	err = w.during(ctx, func() error {
		var running sync.WaitGroup
		for range clients {
			running.Go(func() { w.load.measure(func() error { return c.nodes[0].pingWithTLS(ctx, config) }) })
		}
		running.Wait()
		return nil
	})
	if err != nil {
		return err
	}
	t.add(thousands(float64(clients))+" handshakes with RSA", fmt.Sprintf("the last after %s ms", w.load.millis(1)), w)
	return nil
}

// rsaCertificate returns a file with a certificate and its key, and the settings of a client that trusts it.
func rsaCertificate(dir string) (path string, _ *tls.Config, _ error) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return "", nil, err
	}
	if path, err = servertest.WriteCertificate(dir, key); err != nil {
		return "", nil, err
	}
	text, err := os.ReadFile(path)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	return path, &tls.Config{RootCAs: roots}, err
}

// pingWithTLS sends PING on a new connection, which stays open until ctx ends.
func (s *server) pingWithTLS(ctx context.Context, config *tls.Config) error {
	dialing, cancel := context.WithTimeout(ctx, silenceMax)
	defer cancel()
	conn, err := (&tls.Dialer{Config: config}).DialContext(dialing, "tcp", s.addr)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	_, _, err = ask(&servertest.Conn{Conn: conn, Patience: silenceMax}, []byte("PING\r\n"))
	return err
}
