package cli

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"sierradb/core/access"
)

func save(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// selfSigned returns a certificate for a name, and its key.
func selfSigned(t *testing.T, name string, lasts time.Duration) (cert, key string) {
	t.Helper()
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{
		DNSNames: strings.Fields(name), NotBefore: time.Unix(0, 0), NotAfter: time.Now().Add(lasts),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	secret, _ := x509.MarshalPKCS8PrivateKey(private)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}))
}

func TestCredentials_Certificate(t *testing.T) {
	at(t)
	var log bytes.Buffer
	c, logger := mustLoad(t, nil, "--tls-cert", "cert", "--tls-key", "key"), slog.New(slog.NewTextHandler(&log, nil))
	if _, err := loadCredentials(c, logger); err == nil || !strings.Contains(err.Error(), "tls.cert: open cert") {
		t.Errorf("a start without the file: %v", err)
	}
	expired, expiredKey := selfSigned(t, "expired", -time.Hour)
	save(t, "cert", expired)
	save(t, "key", expiredKey)
	k, err := loadCredentials(c, logger)
	if err != nil {
		t.Fatal(err)
	}
	f := func(cert, key, inUse, logged string) {
		t.Helper()
		save(t, "cert", cert)
		save(t, "key", key)
		log.Reset()
		k.reload(time.Now(), nil)
		k.reload(time.Now(), nil)
		got, _ := k.tlsConfig().GetCertificate(nil)
		if name := got.Leaf.DNSNames[0]; name != inUse || strings.Count(log.String(), logged) != 1 {
			t.Errorf("%s is in use, want %s, and %q once in:\n%s", name, inUse, logged, &log)
		}
	}
	first, firstKey := selfSigned(t, "first", time.Hour)
	second, secondKey := selfSigned(t, "second", time.Hour)
	f(expired, expiredKey, "expired", "expired at")
	f(first, firstKey, "first", "are valid again")
	nameless, namelessKey := selfSigned(t, "", time.Hour)
	f(nameless, namelessKey, "first", "no subjectAltName")
	f(second, strings.ReplaceAll(secondKey, "PRIVATE", "ENCRYPTED PRIVATE"), "first", "has a passphrase")
	f(second, firstKey, "first", "does not match")
	f(second+first[:100], secondKey, "first", "ends in the middle")
	f(expired, expiredKey, "first", "expired at")
	f("\ufeff"+strings.ReplaceAll(second, "\n", "\r\n"), secondKey, "second", "names=[second]")
}

func TestCredentials_Users(t *testing.T) {
	at(t)
	var log bytes.Buffer
	line := func(name string) string { return name + " " + access.HashOf("pw").String() + "\r\n" }
	save(t, "users", line("a")+line("b"))
	k, err := loadCredentials(mustLoad(t, nil, "--users", "users"), slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	f := func(text string, taken, failing bool, logged string) {
		t.Helper()
		save(t, "users", text)
		log.Reset()
		got := false
		now = now.Add(reloadEvery)
		k.reload(now, func(*access.Users) { got = true })
		if got != taken || k.failing.Load() != failing || !strings.Contains(log.String(), logged) {
			t.Errorf("%q: taken %t, failing %t, want %q in:\n%s", text, got, k.failing.Load(), logged, &log)
		}
	}
	f("", false, true, "users:1:1: expected at least one user")
	f(line("a"), false, false, "are valid again") // the rest is still being written
	f(line("a")+line("c"), false, false, "")
	f(line("a")+line("c"), true, false, "changed=b,c")
	f(line("a")+line("c"), false, false, "")
	unfinished := strings.TrimSpace(line("a"))
	f(unfinished, false, false, "")
	f(unfinished, false, false, "")
	f(unfinished, true, false, "changed=c")
	f(line("a")+"c pw\n", false, true, "users:2:3:")
	f("default write=prices,rate=100\n", false, false, "")
	f("default write=prices,rate=100\n", true, false, "users:1:22: this counts as a name")
}
