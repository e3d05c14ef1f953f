package peer

import (
	"bytes"
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/core/actor"

	"github.com/google/uuid"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// A field is a part of an encoding, with its size and a note.
type field struct {
	size int
	note string
}

// golden compares an encoding with testdata/name.hex, which has one line a field. A difference is a
// change of the protocol: nodes of two releases could not talk to each other.
func golden(t *testing.T, name string, encoded []byte, fields ...field) {
	t.Helper()
	var text strings.Builder
	rest := encoded
	for _, f := range fields {
		fmt.Fprintf(&text, "%-34s %s\n", hex.EncodeToString(rest[:f.size]), f.note)
		rest = rest[f.size:]
	}
	if len(rest) > 0 {
		t.Fatalf("%s: %d bytes have no note", name, len(rest))
	}
	file := filepath.Join("testdata", name+".hex")
	if *update {
		if err := os.WriteFile(file, []byte(text.String()), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if text.String() != string(want) {
		t.Errorf("%s is\n%s\nand was\n%s", name, &text, want)
	}
}

func TestFormat(t *testing.T) {
	golden(t, "preamble", preamble{version: protocolVersion, security: withCertificates | withSecret}.encode(),
		field{8, "magic"}, field{2, "version"}, field{1, "security"}, field{1, "zero"})

	dialer := hello{
		Node: Node{Cluster: uuid.UUID{0xc1}, ID: uuid.UUID{0x0d}, Index: 1, Life: 5, process: 0xee},
		peer: 2, purpose: bulk, random: [randomSize]byte{0xaa},
	}
	dialer.setSpeaks(2)
	golden(t, "hello", dialer.encode(), field{16, "cluster"}, field{16, "node"}, field{8, "life"}, field{4, "index"},
		field{4, "peer"}, field{1, "purpose"}, field{7, "zeros"}, field{8, "process"}, field{8, "random"},
		field{7, "mark"}, field{1, "speaks"})

	acceptor := hello{Node: Node{Cluster: uuid.UUID{0xc1}, ID: uuid.UUID{0x0e}, Index: 2, Life: 9}, peer: 1, purpose: bulk}
	tr := transcript{
		secret: []byte("a secret of 24 bytes ..."), binding: binding{0xbb}, dialer: dialer.encode(),
		acceptor: acceptor.encode(),
	}
	var verdict bytes.Buffer
	if err := tr.sendVerdict(&verdict, "acceptor", "no"); err != nil {
		t.Fatal(err)
	}
	golden(t, "verdict", verdict.Bytes(), field{2, "length"}, field{2, "text"}, field{32, "proof"})

	f := frame{
		kind: kindMessage, to: actor.ID{Role: actor.Replica, N: 3}, from: actor.ID{Role: actor.Replica, N: 4},
		body: []byte("body"),
	}
	golden(t, "frame", append(f.appendHead(nil, tr.seed()), f.body...), field{4, "length"},
		field{4, "crc"}, field{1, "kind"},
		field{1, "to, role"}, field{1, "from, role"}, field{1, "zero"}, field{4, "to, number"},
		field{4, "from, number"}, field{4, "body"})
}
