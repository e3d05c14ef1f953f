package peer

import (
	"bytes"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"pgregory.net/rapid"

	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// startFiles returns two nodes, and the files of the second as the first one sees them.
func startFiles(t *testing.T, content map[string][]byte, change func(*Options)) (a, b *testNode, fs *RemoteFiles) {
	t.Helper()
	disk := vfs.NewMem(vfs.MemOptions{})
	if err := disk.MkdirAll("buckets/00000"); err != nil {
		t.Fatal(err)
	}
	for name, data := range content { //det:ok independent files
		if err := vfs.WriteFile(disk, name, data); err != nil {
			t.Fatal(err)
		}
	}
	a = startNode(t, 0, change)
	b = startNode(t, 1, func(o *Options) { o.Files = disk })
	connect(a, b)
	awaitConnected(t, a, b)
	return a, b, a.Files(1)
}

func TestFiles_Read(t *testing.T) {
	large := bytes.Repeat([]byte("0123456789abcdef"), partMax/8)
	_, _, fs := startFiles(t, map[string][]byte{"buckets/00000/1.seg": large, "store.state": []byte("who"),
		"LOCK": []byte("me")}, nil)
	f, err := fs.Open("buckets/00000/1.seg", vfs.Read)
	if err != nil {
		t.Fatal(err)
	}
	got := make([]byte, len(large)+1)
	if n, err := f.ReadAt(got, 0); n != len(large) || err != io.EOF || !bytes.Equal(got[:n], large) {
		t.Errorf("%d bytes of %d, %v", n, len(large), err)
	}
	if n, err := f.ReadAt(got[:5], 3); n != 5 || err != nil || string(got[:5]) != "34567" {
		t.Errorf("%q, %v", got[:n], err)
	}
	if size, err := f.Size(); size != int64(len(large)) || err != nil {
		t.Errorf("size %d, %v", size, err)
	}
	if names, err := fs.List("buckets/00000"); err != nil || !slices.Equal(names, []string{"1.seg"}) {
		t.Errorf("names %q, %v", names, err)
	}
	for _, name := range []string{"LOCK", "buckets/00000/2.seg", "buckets/../LOCK"} {
		if _, err := fs.Open(name, vfs.Read); err == nil || errors.Is(err, vfs.ErrNotExist) != (name != "buckets/../LOCK") {
			t.Errorf("open %s: %v", name, err)
		}
	}
	if _, err := fs.Open("store.state", vfs.Write); err == nil {
		t.Error("a file of another node was opened for writing")
	}
}

func TestFiles_PackedSegmentIsPlain(t *testing.T) {
	const name, plain = "buckets/00000/1.seg", "frames"
	_, b, fs := startFiles(t, nil, nil)
	err := vfs.ReplaceFile(b.o.Files, name, func(f vfs.File) error {
		w := packed.NewWriter(f, int64(len(plain)), packed.Label{1})
		return errors.Join(w.Write([]byte(plain)), w.Finish())
	})
	if got, readErr := vfs.ReadFile(fs, name, 100); err != nil || readErr != nil || string(got) != plain {
		t.Errorf("%q, %v, %v", got, err, readErr)
	}
	fs.PreferStored()
	stored, _ := vfs.ReadFile(b.o.Files, name, 1000)
	if got, err := vfs.ReadFile(fs, name, 1000); err != nil || !bytes.Equal(got, stored) {
		t.Errorf("as it is stored: %q, %v", got, err)
	}
}

// The other node gets all questions of a read before it answers one.
func TestFiles_OneRoundTrip(t *testing.T) {
	here, there := net.Pipe()
	defer here.Close()
	go func() {
		defer there.Close()
		questions := make([]byte, 3*(questionSize+1))
		for _, step := range []struct {
			what, count byte
			answer      string
		}{
			{askStoredSize, 1, "\x00\x00\x00\x00\x08\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00"},
			{askStoredPart, 3, "\x00\x00\x00\x00\x02\x00\x00\x00ab" + strings.Repeat("\x00", 2*answerSize)},
		} {
			if _, err := io.ReadFull(there, questions[:step.count*(questionSize+1)]); err != nil || questions[0] != step.what {
				return
			}
			io.WriteString(there, step.answer)
		}
	}()
	fs := startNode(t, 0, nil).Files(1)
	fs.PreferStored()
	fs.conn = here
	f, err := fs.Open("f", vfs.Read)
	if err != nil {
		t.Fatal(err)
	}
	got := make([]byte, 3*partMax)
	if n, err := f.ReadAt(got, 0); string(got[:n]) != "ab" || err != io.EOF {
		t.Errorf("%q, %v", got[:n], err)
	}
}

// TestFiles_Again: after a connection broke, or was closed, the next question makes a new one.
func TestFiles_Again(t *testing.T) {
	_, _, fs := startFiles(t, map[string][]byte{"store.state": []byte("who")}, nil)
	for _, end := range []func() error{func() error { return nil }, fs.Close, func() error { return fs.conn.Close() }} {
		if err := end(); err != nil {
			t.Fatal(err)
		}
		if _, err := fs.Open("store.state", vfs.Read); err != nil {
			t.Error(err)
		}
	}
}

// TestFiles_Hung: a machine that takes connections and says nothing costs no time.
func TestFiles_Hung(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	a := startNode(t, 0, func(o *Options) { o.SilenceMax = time.Hour })
	a.SetAddress(1, ln.Addr().String())
	if _, err := a.Files(1).Open("store.state", vfs.Read); !errors.Is(err, vfs.ErrIO) ||
		!strings.Contains(err.Error(), "not connected") {
		t.Error(err)
	}
}

func TestFiles_OfMembersOnly(t *testing.T) {
	_, _, fs := startFiles(t, map[string][]byte{"store.state": []byte("who")}, func(o *Options) {
		o.Self.Cluster = uuid.Nil
	})
	if _, err := fs.Open("store.state", vfs.Read); !errors.Is(err, vfs.ErrIO) {
		t.Errorf("a node of no cluster reads the files of a member: %v", err)
	}
}

// TestFiles_Hostile sends questions that no node asks. The connection ends, or the answer is an error.
func TestFiles_Hostile(t *testing.T) {
	a, _, _ := startFiles(t, map[string][]byte{"store.state": []byte("who")}, nil)
	for _, q := range []string{
		"\x03\x00\x0b\x00\xff\xff\xff\xff\x00\x00\x00\x00\x00\x00\x00\x00store.state", // 4 GiB at once
		"\x03\x00\xff\xff\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00",            // a name of 64 KiB
		"\x09\x00\x0b\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00store.state", // an unknown question
		"\x03\x00\x0b\x00\x01\x00\x00\x00\xff\xff\xff\xff\xff\xff\xff\xffstore.state", // a negative offset
	} {
		c, _, err := a.dialAny(t.Context(), a.remote(1).address(0), 1, files)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Write([]byte(q)); err != nil {
			t.Fatal(err)
		}
		head := make([]byte, answerSize)
		if _, err := io.ReadFull(c, head); err == nil && head[0] == answerDone {
			t.Errorf("% x was answered with % x", q, head)
		}
		c.Close()
	}
}

// A scan reads again what it has of a frame whose end it lacked, and other questions come in between.
func TestFiles_ReadAhead(t *testing.T) {
	const name = "buckets/00000/1.seg"
	content := make([]byte, 20*aheadPart+77)
	for i := range content {
		content[i] = byte(i + i>>8 + i>>16)
	}
	_, _, fs := startFiles(t, map[string][]byte{name: content}, nil)
	fs.PreferStored()
	rapid.Check(t, func(t *rapid.T) {
		f, err := fs.Open(name, vfs.Read)
		if err != nil {
			t.Fatal(err)
		}
		for off := 0; off < len(content); {
			switch rapid.IntRange(0, 12).Draw(t, "between") {
			case 0:
				_, err = fs.List("buckets/00000")
			case 1:
				fs.conn.Close()
			case 2:
				off = rapid.IntRange(off/2, len(content)).Draw(t, "jump")
			default:
				off -= rapid.IntRange(0, min(off, 1000)).Draw(t, "overlap")
			}
			got := make([]byte, rapid.SampledFrom([]int{5000, aheadPart, 5 * aheadPart}).Draw(t, "size"))
			want := content[off:min(len(content), off+len(got))]
			n, readErr := f.ReadAt(got, int64(off))
			if err != nil || !bytes.Equal(got[:n], want) || (readErr == io.EOF) != (n < len(got)) {
				t.Fatalf("%d of %d bytes at %d: %v, %v", n, len(got), off, readErr, err)
			}
			off += n
		}
	})
}

func TestFiles_ReadAheadFillsItsWindow(t *testing.T) {
	const name = "buckets/00000/1.seg"
	_, _, fs := startFiles(t, map[string][]byte{name: make([]byte, 2*aheadMax*aheadPart)}, nil)
	fs.PreferStored()
	f, err := fs.Open(name, vfs.Read)
	var pending []int
	for part := make([]byte, aheadPart); err == nil && len(pending) < aheadMax; {
		_, err = f.ReadAt(part, int64(len(pending))*aheadPart)
		pending = append(pending, fs.ahead.pending)
	}
	if err != nil || pending[0] != 0 || pending[aheadMax-1] != aheadMax-1 {
		t.Errorf("parts on their way after each read: %v, %v", pending, err)
	}
}
