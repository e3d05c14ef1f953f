package tcp

import (
	"bytes"
	"crypto/tls"
	"os"
	"sync"
	"time"

	"sierradb/node/internal/loop"
)

// recordMax is the most plain text that a record of TLS holds.
const recordMax = 16 << 10

// errNoInput tells TLS that it has had all input. After a timeout TLS goes on, and keeps an incomplete record.
var errNoInput = os.ErrDeadlineExceeded

// recordBuffers holds buffers that a connection needs only while it decrypts or writes.
var recordBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

func releaseBuffer(b *bytes.Buffer) {
	b.Reset()
	recordBuffers.Put(b)
}

// records is the TLS of a connection that has a session. TLS then reads and writes only memory, so it never waits while
// it holds one of its locks, and a loop can call it as well as a goroutine.
type records struct {
	tls   *tls.Conn
	below *belowTLS

	reading sync.Mutex // guards below.first and ended
	ended   error      // why TLS takes no more input

	// writing keeps the records in order from takeOutput to the socket. Its holder may be waiting for the client.
	writing sync.Mutex
	isShut  bool // the last record has been written

	mu     sync.Mutex
	output *bytes.Buffer // what TLS has written, or nil
}

// decrypt returns the text of all records that input completes, so that no command stays behind in TLS, where no
// socket would announce it. It does not keep input. An error follows the text, and later calls return it again.
func (r *records) decrypt(input []byte) ([]byte, error) {
	r.reading.Lock()
	defer r.reading.Unlock()
	if r.ended != nil {
		return nil, r.ended
	}
	if len(input) > 0 { // the first call has none, and takes what the handshake has read ahead
		r.below.first = input
	}
	text := recordBuffers.Get().(*bytes.Buffer)
	defer releaseBuffer(text)
	for {
		text.Grow(recordMax)
		room := text.AvailableBuffer()
		n, err := r.tls.Read(room[:recordMax])
		text.Write(room[:n])
		if err != errNoInput {
			r.ended = err
		}
		if err != nil {
			r.below.first = nil
			return bytes.Clone(text.Bytes()), r.ended
		}
	}
}

// addOutput keeps a copy of a record for the socket.
func (r *records) addOutput(record []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.output == nil {
		r.output = recordBuffers.Get().(*bytes.Buffer)
	}
	r.output.Write(record)
}

// hasOutput reports whether records wait for the socket. Input causes some, too: alerts, and answers to key updates.
func (r *records) hasOutput() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.output != nil
}

func (r *records) takeOutput() *bytes.Buffer {
	r.mu.Lock()
	defer r.mu.Unlock()
	output := r.output
	r.output = nil
	return output
}

// useRecords takes the socket away from TLS, if the connection has TLS. The function that it returns undoes that.
func (c *conn) useRecords() (undo func()) {
	secured, ok := c.nc.(*tls.Conn)
	if !ok {
		return func() {}
	}
	below := secured.NetConn().(*belowTLS)
	below.Conn = c.raw
	c.records = &records{tls: secured, below: below}
	return func() { c.records = nil }
}

// readRecords is [conn.readPlain] with TLS.
func (c *conn) readRecords(first []byte) error {
	c.input(first, len(first) == cap(first))
	buffer := make([]byte, slabMin)
	for n, err := 0, error(nil); ; n, err = c.raw.Read(buffer) {
		text, ended := c.records.decrypt(buffer[:n])
		c.input(text, n == len(buffer) || c.isLong(max(n, len(text))))
		if c.records.hasOutput() {
			c.writeRecords(nil, loop.Turn{}) // a failure closes the socket, which ends the next read
		}
		if ended != nil {
			return ended
		}
		if err != nil {
			return err
		}
		if n == len(buffer) && n < recordMax {
			buffer = make([]byte, 2*n)
		}
	}
}

// takeRecords is [conn.Take] with TLS. The answer to a key update leaves with the next reply, as RFC 8446 allows.
// Further input goes to readRecords, which waits for the socket, so that such answers can't pile up.
func (c *conn) takeRecords(input []byte) {
	text, ended := c.records.decrypt(input)
	c.inputOnLoop(text, c.isLong(max(len(input), len(text))) || c.records.hasOutput())
	if ended != nil {
		c.raw.SetReadDeadline(time.Now()) // wakes readRecords
	}
}

// writeRecords sends the records that wait, and then p. It encrypts only one record ahead of the socket, so a client
// that does not read holds no second copy of its reply.
func (c *conn) writeRecords(p []byte, turn loop.Turn) error {
	r := c.records
	if len(p) > writeMax {
		turn.Leave()
	}
	r.lockWriting(turn)
	defer r.writing.Unlock()
	w := c.beginWrite(len(p), turn)
	for len(p) > 0 {
		n, err := r.tls.Write(p[:min(len(p), recordMax)])
		if err == nil {
			err = r.flush(&w)
		}
		if err != nil {
			return err
		}
		p = p[n:]
	}
	return r.flush(&w)
}

// closeRecords tells the client that no more records will come.
func (c *conn) closeRecords(turn loop.Turn) {
	r := c.records
	r.lockWriting(turn)
	defer r.writing.Unlock()
	r.tls.CloseWrite()
	w := c.beginWrite(0, turn)
	r.flush(&w) // a failure closes the socket
	r.isShut = true
}

// lockWriting takes r.writing, and leaves the loop if it has to wait for that.
func (r *records) lockWriting(turn loop.Turn) {
	if !r.writing.TryLock() {
		turn.Leave()
		r.writing.Lock()
	}
}

// flush sends what TLS has written. The caller holds r.writing.
func (r *records) flush(w *write) error {
	output := r.takeOutput()
	if output == nil {
		return nil
	}
	defer releaseBuffer(output)
	if r.isShut {
		return nil
	}
	return w.send(output.Bytes())
}
