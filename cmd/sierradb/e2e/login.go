package e2e

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sierradb/core/access"
	"sierradb/internal/testkit/servertest"
)

// The Password of all users in these tests, and how it stands in a URL.
const Password, PasswordInURL = "sesame/@,:%+?", "sesame%2F%40%2C%3A%25%2B%3F"

// A GuardedServer has users and a certificate for localhost.
type GuardedServer struct {
	*Server
	Host      string // the address by the name in the certificate
	Users, CA string // files
	Admin     *Conn
}

func StartGuarded(t *testing.T, users ...string) *GuardedServer {
	t.Helper()
	dir := t.TempDir()
	IssueCertificate(t, dir)
	s := &GuardedServer{Users: filepath.Join(dir, "users"), CA: filepath.Join(dir, "ca.crt")}
	PutUsers(t, s.Users, users...)
	s.Server = Launch(t, filepath.Join(dir, "data"),
		"--users", "users", "--tls-cert", "server.crt", "--tls-key", "server.key")
	s.Host = strings.Replace(s.Addr, "127.0.0.1", "localhost", 1)
	AwaitRefusal(t, s.Addr, "NOAUTH")
	s.Admin = Dial(t, s.Addr)
	s.Admin.Must(t, "HELLO", "3", "AUTH", "admin", Password)
	return s
}

func AwaitRefusal(t *testing.T, addr, code string) {
	t.Helper()
	Eventually(t, "PING gets "+code, func() bool { return strings.Contains(fmt.Sprint(servertest.Ping(addr)), code) })
}

func PutText(t *testing.T, file, text string) string {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// PutUsers writes a file with admin and other users, in whose lines # stands for the hash.
func PutUsers(t *testing.T, file string, users ...string) string {
	t.Helper()
	text := strings.Join(append(users, "admin # read=* write=* admin=yes\n"), "\n")
	return PutText(t, file, strings.ReplaceAll(text, "#", access.HashOf(Password).String()))
}

// IssueCertificate writes ca.crt, and server.crt and server.key for localhost.
func IssueCertificate(t *testing.T, dir string) {
	t.Helper()
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	put := func(name, kind string, der []byte) {
		PutText(t, filepath.Join(dir, name), string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})))
	}
	issue := func(name string, c, parent *x509.Certificate, signer *ecdsa.PrivateKey) *ecdsa.PrivateKey {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		check(err)
		c.Subject.CommonName, c.SubjectKeyId = name, []byte(name)
		c.NotBefore, c.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(24*time.Hour)
		der, err := x509.CreateCertificate(rand.Reader, c, parent, key.Public(), cmp.Or(signer, key))
		check(err)
		put(name+".crt", "CERTIFICATE", der)
		return key
	}
	ca := &x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	key := issue("server", &x509.Certificate{DNSNames: []string{"localhost"}}, ca, issue("ca", ca, ca, nil))
	der, err := x509.MarshalPKCS8PrivateKey(key)
	check(err)
	put("server.key", "PRIVATE KEY", der)
}

func AuthorityIn(t *testing.T, file string) *x509.CertPool {
	roots := x509.NewCertPool()
	if text, err := os.ReadFile(file); err != nil || !roots.AppendCertsFromPEM(text) {
		t.Errorf("no certificate in %s: %v", file, err)
	}
	return roots
}
