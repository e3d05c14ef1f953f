package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
)

// security says how the nodes of a cluster prove that they belong to it. It is a set.
type security uint8

const (
	withCertificates security = 1 << iota // both sides show a certificate of the cluster's authority
	withSecret                            // both sides prove that they know the shared secret
)

func (s security) String() string {
	switch s {
	case 0:
		return "neither certificates nor a shared secret"
	case withCertificates:
		return "certificates"
	case withSecret:
		return "a shared secret"
	case withCertificates | withSecret:
		return "certificates and a shared secret"
	}
	return fmt.Sprintf("unknown security %d", uint8(s))
}

// secretMin is the least length of a shared secret in bytes. Whoever makes a node dial him can try
// secrets offline, so it has to be beyond guessing.
const secretMin = 16

// exporterLabel names the bytes that TLS exports for the proofs of a handshake.
const exporterLabel = "EXPORTER-sierradb-peer"

// guard makes raw connections trustworthy: it exchanges the preambles and starts TLS.
type guard struct {
	security     security
	certificates *Certificates // nil: none

	mu     sync.Mutex
	config *tls.Config // nil without security
}

func newGuard(certificates *Certificates, secret []byte) (*guard, error) {
	g := &guard{certificates: certificates}
	var err error
	if len(secret) > 0 {
		if len(secret) < secretMin {
			return nil, fmt.Errorf("the shared secret has %d bytes; cluster.secret_file needs at least %d, best random ones",
				len(secret), secretMin)
		}
		g.security |= withSecret
	}
	if certificates != nil {
		g.security |= withCertificates
		g.config, err = certificates.load()
	} else if len(secret) > 0 {
		g.config, err = selfSigned()
	}
	return g, err
}

// currentConfig returns the configuration for a new connection.
func (g *guard) currentConfig() *tls.Config {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.certificates != nil {
		if c, err := g.certificates.load(); err == nil {
			g.config = c
		}
	}
	return g.config
}

// dial secures a connection that this node has dialed.
func (g *guard) dial(ctx context.Context, c net.Conn) (net.Conn, binding, error) {
	if err := g.checkAddress(c); err != nil {
		return nil, binding{}, err
	}
	if _, err := c.Write(g.preamble()); err != nil {
		return nil, binding{}, err
	}
	if err := g.readPreamble(c); err != nil {
		return nil, binding{}, err
	}
	if g.security == 0 {
		return c, binding{}, nil
	}
	return encrypt(ctx, tls.Client(c, g.currentConfig()))
}

// accept secures a connection from somebody else.
func (g *guard) accept(ctx context.Context, c net.Conn) (net.Conn, binding, error) {
	if err := g.checkAddress(c); err != nil {
		return nil, binding{}, err
	}
	err := g.readPreamble(c)
	if err == nil || errors.As(err, new(refusal)) {
		// Who has another version or other settings learns that from this node's preamble.
		if _, err := c.Write(g.preamble()); err != nil {
			return nil, binding{}, err
		}
	}
	if err != nil {
		return nil, binding{}, err
	}
	if g.security == 0 {
		return c, binding{}, nil
	}
	return encrypt(ctx, tls.Server(c, g.currentConfig()))
}

func encrypt(ctx context.Context, c *tls.Conn) (net.Conn, binding, error) {
	if err := c.HandshakeContext(ctx); err != nil {
		return nil, binding{}, fmt.Errorf("TLS: %w", err)
	}
	state := c.ConnectionState()
	exported, err := state.ExportKeyingMaterial(exporterLabel, nil, bindingSize)
	if err != nil {
		return nil, binding{}, fmt.Errorf("TLS: %w", err)
	}
	return c, binding(exported), nil
}

// checkAddress refuses other machines if nothing else could tell a stranger from a node.
func (g *guard) checkAddress(c net.Conn) error {
	if g.security != 0 {
		return nil
	}
	if a, ok := c.RemoteAddr().(*net.TCPAddr); ok && a.IP.IsLoopback() {
		return nil
	}
	return refusal("nodes on other machines need certificates or a shared secret; without them, " +
		"only loopback addresses are allowed")
}

func (g *guard) preamble() []byte { return preamble{protocolVersion, g.security}.encode() }

func (g *guard) readPreamble(c io.Reader) error {
	b := make([]byte, preambleSize)
	if n, err := io.ReadFull(c, b); err != nil {
		if n > 0 && !errors.Is(err, os.ErrDeadlineExceeded) {
			return strangerError(b[:n])
		}
		return err
	}
	p, ok := decodePreamble(b)
	switch {
	case !ok:
		return strangerError(b)
	case p.version != protocolVersion:
		return refusal(fmt.Sprintf("the node has version %d of the handshake between nodes, this one version %d: "+
			"run releases that are nearer to each other",
			p.version, protocolVersion))
	case p.security != g.security:
		return refusal(fmt.Sprintf("the node is set to use %s, this one %s: give all nodes the same settings. %s",
			p.security, g.security, unlessCopy))
	}
	return nil
}

// A strangerError is returned for the first bytes of something that is no node.
type strangerError []byte

func (e strangerError) Error() string {
	return fmt.Sprintf("it is no node of SierraDB: it sent %q; this port is for nodes, clients have another one",
		[]byte(e))
}
