package peer

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
)

// An authority signs certificates of nodes.
type authority struct {
	t    *testing.T
	file string
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func newAuthority(t *testing.T) *authority {
	a := &authority{t: t, file: filepath.Join(t.TempDir(), "ca.pem")}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "nodes"}, NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	var der []byte
	der, a.key = a.sign(template, nil)
	a.cert, _ = x509.ParseCertificate(der)
	return a
}

// sign makes a certificate and writes it to the authority's file if it is the authority's own.
func (a *authority) sign(template *x509.Certificate, parent *x509.Certificate) ([]byte, *ecdsa.PrivateKey) {
	a.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		a.t.Fatal(err)
	}
	signer := a.key
	if parent == nil {
		parent, signer = template, key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
	if err != nil {
		a.t.Fatal(err)
	}
	if parent == template { // the authority itself
		a.write(a.file, "CERTIFICATE", der)
	}
	return der, key
}

func (a *authority) write(file, kind string, der []byte) {
	a.t.Helper()
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		a.t.Fatal(err)
	}
}

// node returns the certificates of a node.
func (a *authority) node() *Certificates {
	a.t.Helper()
	return a.issue(&x509.Certificate{
		NotAfter:    time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	})
}

// issue signs a certificate for a node.
func (a *authority) issue(template *x509.Certificate) *Certificates {
	a.t.Helper()
	template.SerialNumber = big.NewInt(2)
	der, key := a.sign(template, a.cert)
	dir := a.t.TempDir()
	c := &Certificates{Authority: a.file, Own: filepath.Join(dir, "node.pem"), Key: filepath.Join(dir, "node.key")}
	a.write(c.Own, "CERTIFICATE", der)
	encoded, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		a.t.Fatal(err)
	}
	a.write(c.Key, "PRIVATE KEY", encoded)
	return c
}

func TestSecurity_NodesOfOneCluster(t *testing.T) {
	ca := newAuthority(t)
	f := func(change func(*Options)) {
		t.Helper()
		a, b := startNode(t, 0, change), startNode(t, 1, change)
		connect(a, b)
		a.send(1, "question", false)
		b.inbox.await(t, "a question", isMessage("question"))
		sendUntil(t, b, a, 0, "answer")
	}
	f(func(o *Options) { o.Secret = []byte("a secret of 24 bytes ...") })
	f(func(o *Options) { o.Certificates = ca.node() })
	f(func(o *Options) { o.Certificates, o.Secret = ca.node(), []byte("a secret of 24 bytes ...") })
	for _, usages := range [][]x509.ExtKeyUsage{nil, {x509.ExtKeyUsageServerAuth}} {
		f(func(o *Options) {
			o.Certificates = ca.issue(&x509.Certificate{NotAfter: time.Now().Add(time.Hour), ExtKeyUsage: usages})
		})
	}
}

// TestSecurity_BadCertificates: whichever node dials, both say whose certificate is bad, and why.
func TestSecurity_BadCertificates(t *testing.T) {
	ca, now := newAuthority(t), time.Now()
	for text, bad := range map[string]*Certificates{
		"has expired at":      ca.issue(&x509.Certificate{NotAfter: now.Add(-time.Hour)}),
		"is not valid before": ca.issue(&x509.Certificate{NotBefore: now.Add(time.Hour), NotAfter: now.Add(2 * time.Hour)}),
		"may not be used by a server": ca.issue(&x509.Certificate{
			NotAfter: now.Add(time.Hour), ExtKeyUsage: []x509.ExtKeyUsage{
				x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageEmailProtection,
			},
		}),
	} {
		for _, dials := range []bool{true, false} {
			a := startNode(t, 0, func(o *Options) { o.Certificates = ca.node() })
			b := startNode(t, 1, func(o *Options) { o.Certificates = bad })
			if dials {
				a.SetAddress(1, b.address)
			} else {
				b.SetAddress(0, a.address)
			}
			a.awaitLog(t, "the certificate of the other node "+text)
			b.awaitLog(t, "the certificate of this node, "+bad.Own+", "+text)
		}
	}
}

// Two nodes that don't belong together say why, both of them.
func TestSecurity_Refusals(t *testing.T) {
	ca, otherCA := newAuthority(t), newAuthority(t)
	none := func(*Options) {}
	f := func(changeA, changeB func(*Options), text string) {
		t.Helper()
		a, b := startNode(t, 0, changeA), startNode(t, 1, changeB)
		a.SetAddress(1, b.address)
		a.awaitLog(t, text)
		b.awaitLog(t, text)
		if len(b.inbox.events) > 0 {
			t.Errorf("%s: the refused node caused events: %+v", text, b.inbox.events)
		}
	}
	f(none, func(o *Options) { o.Self.Cluster = uuid.New() }, "different clusters")
	f(none, func(o *Options) { o.Self.Index = 0 }, "two nodes have the index 0")
	f(none, func(o *Options) { o.Self.ID = testIdentity(0).ID }, "a directory must not be copied")
	f(none, func(o *Options) { o.Self.Index = 2 }, "node 1 was looked for at this address, but it is that of node 2")

	secret := func(s string) func(*Options) { return func(o *Options) { o.Secret = []byte(s) } }
	f(none, secret("the secret of this cluster"), "give all nodes the same settings. If one of the two runs on a copy")
	f(secret("the secret of this cluster"), none, "give all nodes the same settings")
	f(secret("the secret of this cluster"), secret("the secret of another one"),
		"the shared secrets of the two nodes differ")

	certificates := func(a *authority) func(*Options) { return func(o *Options) { o.Certificates = a.node() } }
	f(certificates(ca), secret("the secret of this cluster"), "give all nodes the same settings")
	f(certificates(ca), certificates(otherCA), "signed by the same authority")
}

// Certificates can be renewed while a node runs.
func TestSecurity_RenewedCertificates(t *testing.T) {
	ca := newAuthority(t)
	wrong := newAuthority(t).node()
	a := startNode(t, 0, func(o *Options) { o.Certificates = wrong })
	b := startNode(t, 1, func(o *Options) { o.Certificates = ca.node() })
	a.SetAddress(1, b.address)
	b.awaitLog(t, "signed by the same authority")
	right := ca.node()
	for from, to := range map[string]string{right.Authority: wrong.Authority, right.Own: wrong.Own, right.Key: wrong.Key} {
		text, err := os.ReadFile(from)
		if err == nil {
			err = os.WriteFile(to, text, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	sendUntil(t, a, b, 1, "hello")
}

// An index belongs to the node that is connected under it, and an earlier life of a node does not
// come back.
func TestSecurity_TakenIndex(t *testing.T) {
	a, b := startNode(t, 0, nil), startNode(t, 1, func(o *Options) { o.Self.Life = 5 })
	b.SetAddress(0, a.address)
	sendUntil(t, b, a, 0, "first")
	second := startNode(t, 1, func(o *Options) { o.Self.ID = uuid.New() })
	second.SetAddress(0, a.address)
	text := fmt.Sprintf("the index 1 is in use by node %s", b.o.Self.ID)
	a.awaitLog(t, text)
	second.awaitLog(t, text)
	second.Close() // else it could take the index as soon as the first node ends
	b.send(0, "still first", false)
	a.inbox.await(t, "a message of the first node", isMessage("still first"))

	b.Close()
	early := startNode(t, 1, func(o *Options) { o.Self.Life = 4 })
	early.SetAddress(0, a.address)
	early.awaitLog(t, "node 1 has run since with a newer state")
	early.Close()
	copied := startNode(t, 1, func(o *Options) { o.Self = b.o.Self })
	copied.SetAddress(0, a.address)
	copied.awaitLog(t, "node 1 has run from another copy of this directory")
	copied.Close()
	third := startNode(t, 1, func(o *Options) { o.Self = second.o.Self })
	third.SetAddress(0, a.address)
	sendUntil(t, third, a, 0, "the index is free")
}

// A farListener makes its connections look as if they came from another machine.
type farListener struct{ net.Listener }

type farConn struct{ net.Conn }

func (l farListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return farConn{c}, err
}

func (farConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 4000} }

func TestSecurity_OtherMachinesNeedProof(t *testing.T) {
	far := func(o *Options) { o.Listener = farListener{o.Listener} }
	a, b := startNode(t, 0, nil), startNode(t, 1, far)
	a.SetAddress(1, b.address)
	b.awaitLog(t, "without them, only loopback addresses are allowed")

	secret := []byte("a secret of 24 bytes ...")
	c := startNode(t, 0, func(o *Options) { o.Secret = secret })
	d := startNode(t, 1, func(o *Options) { far(o); o.Secret = secret })
	c.SetAddress(1, d.address)
	sendUntil(t, c, d, 1, "hello")
}

func TestSecurity_OtherVersionAndStrangers(t *testing.T) {
	n := startNode(t, 0, nil)
	newer := preamble{version: protocolVersion + 1}.encode()
	f := func(input, text string) {
		t.Helper()
		c, err := net.Dial("tcp", n.address)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		io.WriteString(c, input)
		c.(*net.TCPConn).CloseWrite()
		answer, _ := io.ReadAll(c)
		if _, ok := decodePreamble(answer); ok != (input == string(newer)) {
			t.Errorf("%q was answered by %q", input, answer)
		}
		n.awaitLog(t, text)
	}
	f(string(newer), "has version 2 of the handshake between nodes, this one version 1")
	n.resetLog()
	f("GET / HTTP/1.1\r\n\r\n", `it sent \"GET / HTTP/1\"`)
	n.resetLog()
	f("PING\r\n", `it sent \"PING\\r\\n\"`)
}

func TestOptions_Security(t *testing.T) {
	f := func(certificates *Certificates, secret, text string) {
		t.Helper()
		_, err := newGuard(certificates, []byte(secret))
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("certificates %+v and secret %q gave %v, want %q", certificates, secret, err, text)
		}
	}
	ca := newAuthority(t)
	f(nil, "short", "at least 16")
	f(&Certificates{Authority: "none.pem"}, "", "read the certificate authority: open none.pem")
	own, wrongKey := ca.node(), ca.node().Key
	f(&Certificates{Authority: own.Key, Own: own.Own, Key: own.Key}, "", "no certificate in PEM format")
	f(&Certificates{Authority: ca.file, Own: own.Own, Key: wrongKey},
		"", "its key "+wrongKey+": tls: private key does not match")
	f(&Certificates{Authority: ca.file, Own: own.Key, Key: own.Own}, "", "PEM inputs may have been switched")
}
