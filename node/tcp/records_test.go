package tcp

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"encoding/hex"
	"io"
	"net"
	"strings"
	"testing"

	"sierradb/node/internal/loop"
)

// conformanceOfTLS is what clients with TLS can rely on in addition.
var conformanceOfTLS = []conformanceCase{
	{"NoPlainTextOnTheWire", way.noPlainTextOnTheWire, "plain-text-off-the-loop"},
	{"HalfAHandshake", way.halfAHandshake, ""},
	{"HalfARecord", way.halfARecord, ""},
	{"InputBufferedInTLS", way.inputBufferedInTLS, "command-stays-in-tls"},
	{"KeyUpdate", way.keyUpdate, ""},
	{"KeyUpdatesWithoutCommands", way.keyUpdatesWithoutCommands, "key-updates-pile-up"},
	{"KeyUpdateOfAStuckClient", way.keyUpdateOfAStuckClient, ""},
	{"LastRecord", way.lastRecord, "end-of-tls-goes-unnoticed"},
	{"RefusalAfterAdoption", way.refusalAfterAdoption, ""},
}

// The types of records, and the length of their header.
const (
	alertRecord, dataRecord = 21, 23
	recordHeader            = 5
)

// tap keeps what is read from a connection.
type tap struct {
	net.Conn
	read []byte
}

func (t *tap) Read(p []byte) (int, error) {
	n, err := t.Conn.Read(p)
	t.read = append(t.read, p[:n]...)
	return n, err
}

// sealer is a client of TLS 1.3 that makes its own records, since crypto/tls neither cuts them nor updates its key.
type sealer struct {
	*client
	wire     *tap
	secret   []byte
	sequence uint64
}

func dialSealer(t *testing.T, addr string) *sealer {
	t.Helper()
	_, trust := sharedTLS()
	var keys strings.Builder
	trust = trust.Clone()
	trust.KeyLogWriter = &keys
	c := dial(t, addr)
	wire := &tap{Conn: c.nc}
	secured := tls.Client(wire, trust)
	c.nc = secured
	if err := secured.Handshake(); err != nil {
		t.Fatal(err)
	}
	_, line, _ := strings.Cut(keys.String(), "CLIENT_TRAFFIC_SECRET_0")
	return &sealer{client: c, wire: wire, secret: must(hex.DecodeString(strings.Fields(line)[1]))}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// derive is HKDF-Expand-Label of RFC 8446, 7.1.
func (s *sealer) derive(label string, size byte) []byte {
	label = "tls13 " + label
	return must(hkdf.Expand(sha256.New, s.secret, string([]byte{0, size, byte(len(label))})+label+"\x00", int(size)))
}

// seal returns the next record.
func (s *sealer) seal(kind byte, text string) []byte {
	if s.nc.(*tls.Conn).ConnectionState().CipherSuite != tls.TLS_AES_128_GCM_SHA256 {
		s.t.Skip("this processor prefers another cipher than AES")
	}
	aead := must(cipher.NewGCM(must(aes.NewCipher(s.derive("key", 16)))))
	nonce := s.derive("iv", 12)
	binary.BigEndian.PutUint64(nonce[4:], binary.BigEndian.Uint64(nonce[4:])^s.sequence)
	s.sequence++
	header := binary.BigEndian.AppendUint16([]byte{dataRecord, 3, 3}, uint16(len(text)+1+aead.Overhead()))
	return aead.Seal(bytes.Clone(header), nonce, append([]byte(text), kind), header)
}

func (s *sealer) echo(text string) []byte { return s.seal(dataRecord, command("ECHO", text)) }

// updateKey returns a key update in two records, which asks the server to update its key, too.
func (s *sealer) updateKey() []byte {
	records := append(s.seal(handshakeRecord, "\x18\x00"), s.seal(handshakeRecord, "\x00\x01\x01")...)
	s.secret, s.sequence = s.derive("traffic upd", 32), 0
	return records
}

// write sends some pieces with one system call.
func (s *sealer) write(pieces ...[]byte) {
	s.t.Helper()
	if _, err := s.socket.Write(bytes.Join(pieces, nil)); err != nil {
		s.t.Fatal(err)
	}
}

func (s *sealer) wantEchoes(texts ...string) {
	s.t.Helper()
	for _, text := range texts {
		if v, err := s.reply(); err != nil || v.Text() != text {
			s.t.Fatalf("the reply is %.40q, %v, want %.40q", v.Text(), err, text)
		}
	}
}

// settle sends short commands, after which a loop reads the connection, if it has one.
func (s *sealer) settle() *sealer {
	s.t.Helper()
	for range 2 * longFor {
		s.write(s.echo("short"))
		s.wantEchoes("short")
	}
	return s
}

// noPlainTextOnTheWire has replies written by the loop, by a task that has left it, and by goroutines.
func (w way) noPlainTextOnTheWire(t *testing.T) {
	const secret = "confidential"
	_, addr := w.servePort(t, Options{}, "", "")
	c, other := dialSealer(t, addr), w.dial(t, addr)
	c.want("HELLO 3", "sierradb").want("ESUB a", "-").want("", "subscribe")
	for range 2 {
		for _, size := range []int{0, 0, loop.ReadMax, 8 * writeMax, 0, 0, 0, 0, 0, 0} {
			text := strings.Repeat(secret, 1+size/len(secret))
			other.want("EAPPEND a One PAYLOAD "+secret, "event_id")
			c.want("", secret).send(command("ECHO", text))
			c.wantEchoes(text)
		}
	}
	c.want("QUIT", "OK").wantEnd("")
	io.Copy(io.Discard, c.wire)
	if bytes.Contains(c.wire.read, []byte(secret)) {
		t.Error("the wire has plain text")
	}
	for rest := c.wire.read; len(rest) > 0; rest = rest[recordHeader+binary.BigEndian.Uint16(rest[3:]):] {
		if len(rest) < recordHeader || rest[0] > dataRecord || rest[1] != 3 {
			t.Fatalf("the wire has %.40q outside of a record", rest)
		}
	}
}

func (w way) halfAHandshake(t *testing.T) {
	s, addr := w.servePort(t, Options{}, "", "")
	half := dial(t, addr)
	half.send("\x16\x03\x01\x01\x00\x01")
	w.dial(t, addr).want("EAPPEND a One", "event_id")
	for _, c := range s.all() {
		if c.Address() == half.nc.LocalAddr().String() && c.Socket() != nil {
			t.Error("a handshake is on a loop")
		}
	}
}

// halfARecord cuts a record at each byte. The command before it is answered meanwhile, and so are other clients.
func (w way) halfARecord(t *testing.T) {
	_, addr := w.servePort(t, Options{}, "", "")
	c, other := dialSealer(t, addr), w.dial(t, addr)
	for cut, size := 1, 2; cut < size; cut++ {
		whole, record := c.echo("whole"), c.echo("cut")
		size = len(record)
		c.write(whole, record[:cut])
		c.wantEchoes("whole")
		other.want("PING", "PONG")
		c.write(record[cut:])
		c.wantEchoes("cut")
	}
}

// inputBufferedInTLS sends several records at once, and then nothing that would make the server read again.
func (w way) inputBufferedInTLS(t *testing.T) {
	_, addr := w.servePort(t, Options{}, "", "")
	for _, size := range []int{1, slabMin, loop.ReadMax, recordMax - 100} {
		c, text := dialSealer(t, addr), strings.Repeat("x", size)
		for range 2 { // the first input is read before the connection has a session
			c.write(c.echo(text), c.echo("second"), c.seal(dataRecord, ""), c.echo("third"))
			c.wantEchoes(text, "second", "third")
			c.settle()
		}
	}
}

func (w way) keyUpdate(t *testing.T) {
	_, addr := w.servePort(t, Options{}, "", "")
	c, other := dialSealer(t, addr), w.dial(t, addr)
	for cut, size := 0, 0; cut <= size; cut += 7 {
		before, update := c.echo("before"), c.updateKey()
		size = len(update)
		c.write(before, update[:cut])
		c.wantEchoes("before")
		other.want("PING", "PONG")
		c.write(update[cut:], c.echo("after"))
		c.wantEchoes("after")
		c.settle()
	}
}

// keyUpdatesWithoutCommands: the server sends its answers, although it has no reply to send them with.
func (w way) keyUpdatesWithoutCommands(t *testing.T) {
	_, addr := w.servePort(t, Options{}, "", "")
	c := dialSealer(t, addr).settle()
	const updates, answerBytes = 300, 27 // more than a loop reads at once
	for range updates {
		c.write(c.updateKey(), c.seal(dataRecord, "\r\n"))
	}
	if _, err := io.ReadFull(c.socket, make([]byte, updates/2*answerBytes)); err != nil {
		t.Error(err)
	}
}

// keyUpdateOfAStuckClient: TLS answers a key update while the session waits in the middle of a reply.
func (w way) keyUpdateOfAStuckClient(t *testing.T) {
	_, addr := w.servePort(t, Options{}, "", "")
	c, other := dialSealer(t, addr), w.dial(t, addr)
	const size, reads = 1 << 19, largeReply >> 19
	other.send(command("EAPPEND", "a", "Large", "PAYLOAD", strings.Repeat("x", size)))
	other.want("", "event_id")
	c.settle().write(c.seal(dataRecord, strings.Repeat("ESCAN a - +\r\n", reads)))
	c.buf = make([]byte, 1)
	must(c.nc.Read(c.buf))
	const updates = 10 // crypto/tls takes at most 16 answers in a row
	for range updates {
		other.want("EAPPEND b One", "event_id")
		c.write(c.updateKey(), c.echo("after"))
	}
	for i := range reads {
		if v, err := c.reply(); err != nil || v.IsError() {
			t.Fatalf("read %d: %v, %v", i, v, err)
		}
	}
	for range updates {
		c.wantEchoes("after")
	}
	if len(c.wire.read) < largeReply {
		t.Errorf("%d bytes may not have filled the socket", len(c.wire.read))
	}
}

// lastRecord: TLS ends, in order or by a corrupt record, while the socket stays open.
func (w way) lastRecord(t *testing.T) {
	_, addr := w.servePort(t, Options{}, "", "")
	for range 3 {
		c := dialSealer(t, addr).settle()
		c.write(c.echo("last"), c.seal(alertRecord, "\x01\x00"))
		c.wantEnd("$4\r\nlast\r\n")

		c = dialSealer(t, addr).settle()
		corrupt := c.echo("corrupt")
		corrupt[recordHeader]++
		c.write(corrupt)
		if v, err := c.reply(); err == nil || !strings.Contains(err.Error(), "bad record MAC") {
			t.Fatalf("a corrupt record gets %v, %v", v, err)
		}
	}
}

// refusalAfterAdoption: a connection that gets no session is told why, and through TLS.
func (w way) refusalAfterAdoption(t *testing.T) {
	s, addr := w.servePort(t, Options{}, "", "")
	first := w.dial(t, addr).want("PING", "PONG") // it keeps the loop running
	s.db.Load().Close()
	c := w.dial(t, addr)
	c.send("PING\r\n")
	c.wantEnd("-")
	first.socket.Close()
	for _, c := range s.all() {
		c.Abort()
	}
}
