package strace

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestRead(t *testing.T) {
	steps, err := Read(strings.NewReader(`7   5.000001 pwrite64(3</a,b>, "x\", (y) = 1", 11, 0 <unfinished ...>
8   5.000002 accept4(5<socket:[1]>,  <unfinished ...>
9   5.000003 fdatasync(3</a,b>)      = -1 EIO (Input/output error) (INJECTED)
7   5.000004 <... pwrite64 resumed>) = 11
8   5.000005 <... accept4 resumed>{a=1<<2, b=htons(9)}, [112 => 16], 0) = 6<socket:[2]>
9   5.000006 +++ exited with 0 +++
7   5.000007 fsync(4</d> <unfinished ...>
`))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, s := range steps {
		got = append(got, fmt.Sprintf("%d %s %d %t %t %t",
			s.Time.UnixMicro()%10, s.Name, len(s.Args), s.Ends, s.Succeeded(), s.Failed()))
	}
	want := []string{
		"1 pwrite64 4 false true false", "2 accept4 4 false true false", "3 fdatasync 1 false false true",
		"3 fdatasync 1 true false true", "4 pwrite64 4 true true false", "5 accept4 4 true true false",
		"7 fsync 1 false false false",
	}
	if !slices.Equal(got, want) {
		t.Fatalf("steps = %q, want %q", got, want)
	}
	if file := steps[0].Arg(0); file.Int() != 3 || file.Target() != "/a,b" {
		t.Errorf("%s is descriptor %d of %q", file, file.Int(), file.Target())
	}
	if target := steps[1].Result.Target(); target != "socket:[2]" {
		t.Errorf("accept4 returns %q", target)
	}
}

func TestRead_Malformed(t *testing.T) {
	f := func(trace, want string) {
		t.Helper()
		if _, err := Read(strings.NewReader(trace)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q gives %v, want %q", trace, err, want)
		}
	}
	f("close(3) = 0\n", "expected a thread and a time")
	f("7 5.000001 <... close resumed>) = 0\n", "has not begun")
	f("7 5.000001 close(3)\n", "expected a result")
	f("7 5.000001 close(3) = 0\n7 5.000002 clo", "line 2 of the trace: EOF")
}

func TestValue_Bytes(t *testing.T) {
	f := func(v Value, want string) {
		t.Helper()
		p, err := v.Bytes()
		if err != nil {
			p = []byte(err.Error())
		}
		if string(p) != want {
			t.Errorf("%s has %q, want %q", v, p, want)
		}
	}
	f(`"\x00\xff"`, "\x00\xff")
	f(`"a\r\n\"\\"`, "a\r\n\"\\")
	f(`[{iov_base="ab", iov_len=2}, {iov_base="\x63", iov_len=1}]`, "abc")
	f(`"ab"...`, "strace has shortened a string")
}
