package setup

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"path"
	"slices"
	"strings"
	"time"
)

const (
	authorityKey         = "ca.key"
	authorityCertificate = "ca.crt" // has two authorities while one replaces the other
	nodeKey              = "node.key"
	nodeCertificate      = "node.crt"
	namesFile            = "names" // the values of --name, for the nodes that come later

	day           = 24 * time.Hour
	authorityLife = 3650 * day
	nodeLife      = 365 * day
	renewWithin   = 90 * day
	clockSkewMax  = time.Hour
)

// An authority signs the certificates of the nodes.
type authority struct {
	certificate *x509.Certificate
	key         crypto.Signer
	trusted     []*x509.Certificate // all of ca.crt
}

// createAuthority makes none if the operator has brought a certificate without its key.
func (r *run) createAuthority() error {
	if r.has(authorityCertificate) {
		return nil
	}
	if r.isInUse {
		return fmt.Errorf("%s is missing: bring it back from your copy of the directory, or from a client",
			r.path(authorityCertificate))
	}
	key, err := r.keyIn(authorityKey)
	if err != nil {
		return err
	}
	template := &x509.Certificate{
		// Clients tell the authorities in one file apart by their names.
		Subject:   pkix.Name{CommonName: "SierraDB CA " + rand.Text()[:8]},
		NotBefore: r.Now.Add(-clockSkewMax),
		NotAfter:  r.Now.Add(authorityLife),
		KeyUsage:  x509.KeyUsageCertSign,
		IsCA:      true,

		BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return err
	}
	r.create(authorityCertificate, encodeCertificate(der))
	return nil
}

func encodeCertificate(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// keyIn returns the key in a file, which it creates if it is missing.
func (r *run) keyIn(name string) (crypto.Signer, error) {
	if r.has(name) {
		return r.readKey(name)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	r.create(name, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	return key, nil
}

func (r *run) readKey(name string) (crypto.Signer, error) {
	for _, block := range pemBlocks(r.text(name)) {
		if key, err := x509.ParseECPrivateKey(block.Bytes); err == nil {
			return key, nil
		}
		if key, err := x509.ParsePKCS1PrivateKey(block.Bytes); err == nil {
			return key, nil
		}
		key, _ := x509.ParsePKCS8PrivateKey(block.Bytes)
		if signer, ok := key.(crypto.Signer); ok {
			return signer, nil
		}
	}
	return nil, fmt.Errorf("%s: expected a private key in PEM format, without a passphrase", r.path(name))
}

func pemBlocks(text string) (blocks []*pem.Block) {
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		blocks = append(blocks, block)
	}
	return blocks
}

// readCertificates returns at least one.
func (r *run) readCertificates(name string) (certificates []*x509.Certificate, err error) {
	for _, block := range pemBlocks(r.text(name)) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", r.path(name), err)
		}
		certificates = append(certificates, c)
	}
	if len(certificates) == 0 {
		return nil, fmt.Errorf("%s: expected a certificate in PEM format", r.path(name))
	}
	return certificates, nil
}

func isKeyOf(key crypto.Signer, c *x509.Certificate) bool {
	return key.Public().(interface{ Equal(crypto.PublicKey) bool }).Equal(c.PublicKey)
}

// readAuthority returns nil without ca.key.
func (r *run) readAuthority() (*authority, error) {
	trusted, err := r.readCertificates(authorityCertificate)
	if err != nil || !r.has(authorityKey) {
		return nil, err
	}
	a := &authority{trusted: trusted}
	if a.key, err = r.readKey(authorityKey); err != nil {
		return nil, err
	}
	for _, c := range trusted {
		if isKeyOf(a.key, c) && (a.certificate == nil || c.NotAfter.After(a.certificate.NotAfter)) {
			a.certificate = c
		}
	}
	if a.certificate == nil {
		return nil, fmt.Errorf("%s is the key of no certificate in %s: add its certificate there, and let the clients "+
			"trust it first", r.path(authorityKey), authorityCertificate)
	}
	if end := a.certificate.NotAfter; end.Sub(r.Now) < nodeLife {
		r.warnf("the authority ends on %s, and all certificates with it: 'sierradb help setup' says how to change it",
			end.Format(time.DateOnly))
	}
	return a, nil
}

// sharedNames returns the hosts that every certificate has, besides its own node.
func (r *run) sharedNames() (names []string, err error) {
	for _, typed := range strings.Fields(r.text(namesFile)) {
		name, err := ParseHost(typed)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", r.path(namesFile), err)
		}
		names = append(names, name)
	}
	known := len(names)
	for _, name := range r.Names {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if len(names) > known {
		r.write(namesFile, []byte(strings.Join(names, "\n")+"\n"))
	}
	return names, nil
}

func (r *run) updateCertificates() error {
	a, err := r.readAuthority()
	if err != nil {
		return err
	}
	shared, err := r.sharedNames()
	if err != nil {
		return err
	}
	for _, host := range r.nodes {
		r.protect(path.Join(host, nodeKey))
		names := append([]string{host}, shared...)
		if a == nil {
			err = r.checkCertificate(host, names)
		} else {
			err = r.renewCertificate(a, host, names)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func missingNames(c *x509.Certificate, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return c.VerifyHostname(name) == nil })
}

// checkCertificate looks at a certificate that this run can't renew.
func (r *run) checkCertificate(host string, names []string) error {
	name := path.Join(host, nodeCertificate)
	remedy := fmt.Sprintf("bring back %s, or put a certificate and its %s there yourself", authorityKey, nodeKey)
	pair, err := tls.X509KeyPair([]byte(r.text(name)), []byte(r.text(path.Join(host, nodeKey))))
	if !r.has(name) {
		err = errors.New("the file is missing")
	}
	if err != nil {
		return fmt.Errorf("%s: %w; %s", r.path(name), err, remedy)
	}
	if missing := missingNames(pair.Leaf, names); len(missing) > 0 {
		r.warnf("%s is not valid for %s: %s", r.path(name), strings.Join(missing, ", "), remedy)
	}
	if pair.Leaf.NotAfter.Sub(r.Now) < renewWithin {
		r.warnf("%s ends on %s: %s", r.path(name), pair.Leaf.NotAfter.Format(time.DateOnly), remedy)
	}
	return nil
}

// renewCertificate issues a certificate unless the node has one that will do. The key and the earlier names stay.
func (r *run) renewCertificate(a *authority, host string, names []string) error {
	name := path.Join(host, nodeCertificate)
	key, err := r.keyIn(path.Join(host, nodeKey))
	if err != nil {
		return err
	}
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: host},
		NotBefore:   r.Now.Add(-clockSkewMax),
		NotAfter:    slices.MinFunc([]time.Time{r.Now.Add(nodeLife), a.certificate.NotAfter}, time.Time.Compare),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},

		BasicConstraintsValid: true,
	}
	if r.has(name) {
		chain, err := r.readCertificates(name)
		if err != nil {
			return fmt.Errorf("%w; delete the file to get a new one", err)
		}
		old := chain[0]
		hasSigned := func(c *x509.Certificate) bool { return old.CheckSignatureFrom(c) == nil }
		if !slices.ContainsFunc(a.trusted, hasSigned) {
			return fmt.Errorf("no authority in %s has signed %s: delete that certificate to get a new one, or move %s "+
				"away to keep your own certificates", authorityCertificate, r.path(name), authorityKey)
		}
		names = missingNames(old, names)
		endsSoon := old.NotAfter.Sub(r.Now) < renewWithin && template.NotAfter.After(old.NotAfter)
		if hasSigned(a.certificate) && isKeyOf(key, old) && len(names) == 0 && !endsSoon {
			return nil
		}
		template.DNSNames = old.DNSNames
		template.IPAddresses = old.IPAddresses
	}
	if !template.NotAfter.After(r.Now) {
		return fmt.Errorf("%s can't be issued, because the authority has ended: 'sierradb help setup' says how to "+
			"change it", r.path(name))
	}
	addNames(template, names)
	der, err := x509.CreateCertificate(rand.Reader, template, a.certificate, key.Public(), a.key)
	if err != nil {
		return fmt.Errorf("%s: %w", r.path(name), err)
	}
	chain := encodeCertificate(der)
	if !isRoot(a.certificate) { // a client may trust only the root
		chain = append(chain, encodeCertificate(a.certificate.Raw)...)
	}
	r.write(name, chain)
	return nil
}

func addNames(c *x509.Certificate, names []string) {
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		} else {
			c.DNSNames = append(c.DNSNames, name)
		}
	}
}
