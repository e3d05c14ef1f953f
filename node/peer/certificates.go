package peer

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"net"
	"time"

	"sierradb/internal/base/bounded"
)

// Certificates are those of one cluster, in PEM files. They are read again for each connection, so
// that they can be renewed while the node runs; if that fails, the last ones stay in use.
type Certificates struct {
	Authority string // file with the certificates that have signed those of all nodes
	Own       string // file with this node's certificate, which may be used by servers
	Key       string // file with the private key of Own
}

// pemMax is the size of the largest of these files.
const pemMax = 1 << 20

// load reads the files. Names in certificates don't matter, since nodes find each other by
// addresses that change: each server that the authority has signed for is a node of the cluster. So
// it must sign for no others.
func (c Certificates) load() (*tls.Config, error) {
	pem, err := bounded.ReadFile(c.Authority, pemMax)
	if err != nil {
		return nil, fmt.Errorf("read the certificate authority: %w", err)
	}
	authority := x509.NewCertPool()
	if !authority.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("certificate authority %s: no certificate in PEM format", c.Authority)
	}
	own, err := c.loadOwn()
	if err != nil {
		return nil, fmt.Errorf("read the node's certificate %s and its key %s: %w", c.Own, c.Key, err)
	}
	config := baseConfig(own)
	config.ClientAuth = tls.RequireAnyClientCert
	// Without this, a node would show no certificate to one that has another authority, and neither could say what is
	// wrong.
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &own, nil }
	config.VerifyConnection = func(s tls.ConnectionState) error { return verify(s.PeerCertificates, authority) }
	return config, nil
}

func (c Certificates) loadOwn() (tls.Certificate, error) {
	cert, err := bounded.ReadFile(c.Own, pemMax)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := bounded.ReadFile(c.Key, pemMax)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

// verify checks a certificate, but not the names in it. It has to be one for servers, as most authorities sign them.
// That a node is a client, too, does not matter, but who may only be a client is no node: an application, or a person.
// Both sides call it, since crypto/tls would want a name of one and another usage of the other.
func verify(chain []*x509.Certificate, authority *x509.CertPool) error {
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{
		Roots: authority, Intermediates: intermediates,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	})
	if err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil
}

// selfSigned returns the configuration for a cluster that has a secret but no certificates. TLS
// then only encrypts; who is at the other end is proved by the secret, in a way that is bound to
// this very connection.
func selfSigned() (*tls.Config, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().AddDate(100, 0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return nil, err
	}
	return baseConfig(tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}), nil
}

func baseConfig(own tls.Certificate) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{own},
		InsecureSkipVerify:     true, // VerifyConnection or the secret take its place
		SessionTicketsDisabled: true,
		// Small first records would help a browser to show half a page.
		DynamicRecordSizingDisabled: true,
	}
}

// explain says what to do about an error that comes from a certificate: that of the other node, or of this one, which
// the other node refuses without saying why.
func (g *guard) explain(err error) error {
	var theirs *tls.CertificateVerificationError
	var remote *net.OpError
	switch {
	case g.certificates == nil:
		return err
	case errors.As(err, &theirs):
		return refusal("the certificate of the other node " + flawOf(theirs, g.certificates.Authority))
	case !errors.As(err, &remote) || remote.Op != "remote error":
		return err
	}
	if own := g.certificates.check(); own != nil {
		return refusal(fmt.Sprintf("the certificate of this node, %s, %s",
			g.certificates.Own, flawOf(own, g.certificates.Authority)))
	}
	return refusal(fmt.Sprintf("the other node refuses the certificate of this one, %s (%s): its log says why; "+
		"all nodes need valid certificates that are signed by the same authority",
		g.certificates.Own, remote.Err))
}

// check verifies the node's own certificate as others do.
func (c Certificates) check() error {
	config, err := c.load()
	if err != nil {
		return err
	}
	own, err := config.GetClientCertificate(nil)
	if err != nil {
		return err
	}
	chain := make([]*x509.Certificate, len(own.Certificate))
	for i, der := range own.Certificate {
		if chain[i], err = x509.ParseCertificate(der); err != nil {
			return err
		}
	}
	return config.VerifyConnection(tls.ConnectionState{PeerCertificates: chain})
}

// flawOf says what is wrong with a certificate, and what to do.
func flawOf(err error, authority string) string {
	var bad *tls.CertificateVerificationError
	if !errors.As(err, &bad) {
		return "can't be read: " + err.Error()
	}
	cert, now := bad.UnverifiedCertificates[0], time.Now()
	day := func(t time.Time) string { return t.UTC().Format(time.RFC3339) }
	invalid := x509.CertificateInvalidError{}
	switch {
	case errors.As(bad.Err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		return "may not be used by a server: nodes need certificates with the usage serverAuth, or without any"
	case now.After(cert.NotAfter):
		return fmt.Sprintf("has expired at %s: put a new one in its place; the server reads it without a restart",
			day(cert.NotAfter))
	case now.Before(cert.NotBefore):
		return fmt.Sprintf("is not valid before %s, and the clock of this machine shows %s: correct the clock, or wait",
			day(cert.NotBefore), day(now))
	case errors.As(bad.Err, new(x509.UnknownAuthorityError)):
		return fmt.Sprintf("is not signed by an authority in %s: all nodes need certificates that are signed by the "+
			"same authority; openssl verify -CAfile %s CERTIFICATE tells which are", authority, authority)
	}
	return fmt.Sprintf("is refused: %s; all nodes need valid certificates that are signed by the same authority", bad.Err)
}
