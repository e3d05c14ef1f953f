package cli

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"sierradb/cmd/sierradb/internal/textfile"
	"sierradb/core/access"
)

// credentials are the users and the certificate of a server, as their files had them when they were last whole.
type credentials struct {
	c   *config
	log *slog.Logger

	certificate atomic.Pointer[tls.Certificate] // nil without tls.cert
	failing     atomic.Bool                     // a file can't be used as it is now

	// Only one goroutine at a time uses these.
	users    *access.Users // nil without auth.users
	seen     usersFile     // as it was a moment ago
	problems string        // as they were logged last
}

// usersFile is the bytes of a file of users, and what they say. They are parsed only when they have changed.
type usersFile struct {
	data  []byte
	users *access.Users
	err   error

	countsAt time.Time // before then, the file may still be being written
}

// reloadEvery is how often the files are read. Users count when they were read twice, which is within a second.
const reloadEvery = 500 * time.Millisecond

// unfinishedFor is how long a file of users without its final newline has to stay the same. Its last line may be half
// written, and could then grant more than it should.
const unfinishedFor = time.Second

const noPasswordWarning = "the user default has no password: whoever reaches the address has its rights"

// loadCredentials reads the files for the first time, when there is nothing to fall back on.
func loadCredentials(c *config, log *slog.Logger) (*credentials, error) {
	k := &credentials{c: c, log: log}
	if c.Auth.Users != "" {
		var err error
		if k.users, err = textfile.ReadUsers(c.Auth.Users); err != nil {
			return nil, fmt.Errorf("auth.users: %w", err)
		}
		k.warnOfMistakes()
	}
	if err := k.reloadCertificate(time.Now()); err != nil && k.certificate.Load() == nil {
		return nil, err
	}
	return k, nil
}

// tlsConfig returns what clients agree on, or nil without a certificate.
func (k *credentials) tlsConfig() *tls.Config {
	if k.c.TLS.Cert == "" {
		return nil
	}
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return k.certificate.Load(), nil },
	}
}

// rejections say which files can't be used as they are now.
type rejections struct{ users, certificate bool }

// reload reads the files again, and gives new users to setUsers. A problem is logged once.
func (k *credentials) reload(now time.Time, setUsers func(*access.Users)) rejections {
	problems := ""
	usersErr := k.reloadUsers(now, setUsers)
	certificateErr := k.reloadCertificate(now)
	if err := errors.Join(usersErr, certificateErr); err != nil {
		problems = err.Error()
	}
	switch {
	case problems == k.problems:
	case problems == "":
		k.log.Info("the users file and the certificate are valid again")
	default:
		k.log.Error("a file can't be used; the node keeps its current users and certificate",
			"error", problems)
	}
	k.problems = problems
	k.failing.Store(problems != "")
	return rejections{users: usersErr != nil, certificate: certificateErr != nil}
}

// reloadUsers takes users that were read twice. A file that is being written may end behind any line, and the sessions
// of all users below it would end.
func (k *credentials) reloadUsers(now time.Time, setUsers func(*access.Users)) error {
	if k.users == nil {
		return nil
	}
	data, err := textfile.ReadRaw(k.c.Auth.Users)
	if err != nil {
		return fmt.Errorf("auth.users: %w", err)
	}
	again := k.seen.data != nil && bytes.Equal(data, k.seen.data)
	if !again {
		k.seen = usersFile{data: data}
		if text, _ := textfile.Decode(data); !bytes.HasSuffix(text, []byte("\n")) {
			k.seen.countsAt = now.Add(unfinishedFor)
		}
		k.seen.users, k.seen.err = textfile.ParseUsers(k.c.Auth.Users, data)
	}
	if k.seen.err != nil {
		return fmt.Errorf("auth.users: %w", k.seen.err)
	}
	counts := again && !now.Before(k.seen.countsAt)
	if users, digest := k.seen.users, k.seen.users.Digest(); counts && digest != k.users.Digest() {
		setUsers(users)
		k.log.Info("the users have changed", "digest", digest, "changed", strings.Join(users.Changed(k.users), ","))
		if users.Anonymous().User != nil && k.users.Anonymous().User == nil {
			k.log.Warn(noPasswordWarning)
		}
		k.users = users
		k.warnOfMistakes()
	}
	return nil
}

// warnOfMistakes logs the first likely mistake in the file of users. A generated file may have it in each line.
// Before the upgrade of the store, it also names the users who will lose the right to work in groups.
func (k *credentials) warnOfMistakes() {
	if names := k.users.Readers(); len(names) > 0 && awaitsUpgrade(k.c.Dir) {
		k.log.Warn(`after ECLUSTER UPGRADE, a user with only read= can't work in a consumer group: add groups=NAME to `+
			`the lines of workers, and groups="" or inspect=* to the others`, "users", strings.Join(names, ","))
	}
	if all := k.users.Warnings(); len(all) > 0 {
		k.log.Warn("the users file probably has a mistake", "first", fmt.Sprintf("%s:%v", k.c.Auth.Users, all[0]),
			"places", len(all))
	}
}

// reloadCertificate takes a certificate that fits its key. One that is not valid now replaces no other, but a server
// starts with it: that still serves the other nodes, and takes the renewed one by itself.
func (k *credentials) reloadCertificate(now time.Time) error {
	if k.c.TLS.Cert == "" {
		return nil
	}
	pair, err := readCertificate(k.c.TLS.Cert, k.c.TLS.Key)
	if err != nil {
		return err
	}
	until := pair.Leaf.NotAfter.Format(time.RFC3339)
	if now.After(pair.Leaf.NotAfter) {
		err = fmt.Errorf("tls.cert: %s expired at %s, so clients refuse it", k.c.TLS.Cert, until)
	} else if now.Before(pair.Leaf.NotBefore) {
		err = fmt.Errorf("tls.cert: %s is not valid before %s", k.c.TLS.Cert, pair.Leaf.NotBefore.Format(time.RFC3339))
	}
	old := k.certificate.Load()
	if old != nil && hasNames(old) && !hasNames(pair) {
		err = fmt.Errorf("tls.cert: %s has no subjectAltName, so most clients refuse it", k.c.TLS.Cert)
	}
	if old == nil || err == nil && !slices.EqualFunc(old.Certificate, pair.Certificate, bytes.Equal) {
		k.certificate.Store(pair)
		k.log.Info("certificate for clients", "names", pair.Leaf.DNSNames, "addresses", pair.Leaf.IPAddresses, "until", until)
	}
	return err
}

func hasNames(c *tls.Certificate) bool { return len(c.Leaf.DNSNames)+len(c.Leaf.IPAddresses) > 0 }

func readCertificate(certFile, keyFile string) (*tls.Certificate, error) {
	cert, err := textfile.Read(certFile)
	if err != nil {
		return nil, fmt.Errorf("tls.cert: %w", err)
	}
	key, err := textfile.Read(keyFile)
	if err != nil {
		return nil, fmt.Errorf("tls.key: %w", err)
	}
	if bytes.Count(cert, []byte("-----BEGIN ")) != bytes.Count(cert, []byte("-----END ")) {
		return nil, fmt.Errorf("tls.cert: %s ends in the middle of a certificate", certFile)
	}
	if bytes.Contains(key, []byte("ENCRYPTED")) {
		return nil, fmt.Errorf("tls.key: %s has a passphrase: `openssl pkey` writes the key without it", keyFile)
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("tls.cert and tls.key: expected a certificate in %s and its key in %s, "+
			"as PEM: %w", certFile, keyFile, err)
	}
	return &pair, nil
}
