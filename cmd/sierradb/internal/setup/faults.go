package setup

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"maps"
	"net"
	"path"
	"regexp"
	"slices"
	"strings"

	"sierradb/internal/base/bounded"
)

// This file finds the faults that would show only later, on the nodes or in the clients.

// checkedFile has the checksums of the files that the last run has checked for such faults.
const checkedFile = ".checked"

// findFaults refuses a fault only if its file is new or has changed since the last run. A cluster that has lived with
// the fault gets a warning, so that it can still be renewed, upgraded and restored.
func (r *run) findFaults() error {
	last := ParseRevisions(r.text(checkedFile)).Files
	checked := make(Checksums)
	var refusal error
	report := func(fault error, names ...string) {
		isChanged := false
		for _, name := range names {
			if r.has(name) {
				checked[name] = Checksum(r.read(name))
			}
			saved, err := bounded.ReadFile(r.path(name), FileMax) // a renewal by this run is no change by the operator
			isChanged = isChanged || (err == nil || last[name] != "") && last[name] != Checksum(saved)
		}
		switch {
		case fault == nil:
		case !r.isInUse || isChanged && r.has(checkedFile):
			refusal = fault
		default:
			r.warnf("%v", fault)
		}
	}
	report(r.checkKeys(), keysFile)
	for _, host := range r.nodes {
		report(r.checkChain(host), authorityCertificate, path.Join(host, nodeCertificate))
	}
	if r.isNamedBySettings(usersFile) && !r.has(AdminPassword) {
		r.warnf("%s is missing, so the tools can't log in: bring it back from your copy of the directory",
			r.path(AdminPassword))
	}
	if !maps.Equal(last, checked) {
		r.write(checkedFile, []byte(Revisions{Files: checked}.String()))
	}
	return refusal
}

// agreedLine matches the lines of archive.env that systemd and bash read alike.
var agreedLine = regexp.MustCompile(`^\s*(#.*|\w+=([^\s'"$\\;&|<>()~` + "`" + `]*|'[^']*'|"[^"$\\` + "`" + `]*")\s*)?$`)

func (r *run) checkKeys() error {
	if !r.has(keysFile) && strings.Contains(r.settings["backup.to"], "://") {
		return fmt.Errorf("%s is missing: bring it back from your copy of the directory, or from %s on a node. If the "+
			"nodes need no keys, make an empty file", r.path(keysFile), machineFolder)
	}
	for i, line := range strings.Split(r.text(keysFile), "\n") {
		if !agreedLine.MatchString(line) {
			return fmt.Errorf("%s:%d: systemd and bash read this line differently: write NAME='VALUE', with single quotes "+
				"and without a comment after it", r.path(keysFile), i+1)
		}
	}
	return nil
}

func isRoot(c *x509.Certificate) bool { return bytes.Equal(c.RawIssuer, c.RawSubject) }

// checkChain verifies the certificate of a node as OpenSSL does, which unlike Go accepts only a root as the end of a
// chain. Other warnings tell of certificates that end.
func (r *run) checkChain(host string) error {
	name := path.Join(host, nodeCertificate)
	chain, err := r.readCertificates(name)
	if err != nil {
		return err
	}
	trusted, err := r.readCertificates(authorityCertificate)
	if err != nil {
		return err
	}
	o := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), CurrentTime: r.Now}
	if r.Now.After(chain[0].NotAfter) {
		o.CurrentTime = chain[0].NotAfter
	}
	for _, c := range slices.Concat(chain[1:], trusted) {
		o.Intermediates.AddCert(c)
	}
	for _, c := range trusted {
		if isRoot(c) {
			o.Roots.AddCert(c)
		}
	}
	if _, err := chain[0].Verify(o); err != nil {
		return fmt.Errorf("clients that trust %s would refuse %s (%w): put the root certificate of its authority into "+
			"%[1]s, and append each intermediate certificate to %[4]s", authorityCertificate, r.path(name), err,
			nodeCertificate)
	}
	return nil
}

// refusedByJava matches the host names with which Java begins no TLS handshake.
var refusedByJava = regexp.MustCompile(`_|-(\.|$)`)

// checkNames refuses such a name only before it is in a certificate.
func (r *run) checkNames() error {
	known := append(r.nodeFolders(), strings.Fields(r.text(namesFile))...)
	for _, name := range slices.Concat(r.nodes, r.Names) {
		if net.ParseIP(name) != nil || !refusedByJava.MatchString(name) {
			continue
		}
		fault := fmt.Errorf("clients in Java refuse the name %s for TLS, because it has an underscore or a part that ends "+
			"with a hyphen: use another name of that machine, or its IP address", name)
		if !slices.Contains(known, name) {
			return fault
		}
		r.warnf("%v", fault)
	}
	return nil
}
