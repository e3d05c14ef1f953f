package client_test

import (
	"strconv"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/core/route"
)

// BenchmarkScanStream measures what the client spends on an event of a scan, beside a node that costs next to nothing.
func BenchmarkScanStream(b *testing.B) {
	for _, size := range []int{20, 256} {
		b.Run("bytes="+strconv.Itoa(size), func(b *testing.B) { scanStream(b, size) })
	}
}

func scanStream(b *testing.B, size int) {
	const page = 1000
	frame := eventFrame("s", route.KeyOf("s"), 1, 7, 7, strings.Repeat("x", size))
	reply := []byte("%2\r\n+has_more\r\n#t\r\n+events\r\n*" + strconv.Itoa(page) + "\r\n" + strings.Repeat(frame, page))
	node := playFor(b, func(c *fakeConn) {
		for _, ok := c.next(); ok; _, ok = c.next() {
			c.nc.Write(reply)
		}
	})
	c, err := client.New(client.Options{Addr: node.addr, Connections: 1})
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	b.ReportAllocs()
	n := 0
	for _, err := range c.ScanStream(b.Context(), "s", client.ScanOptions{}) {
		if err != nil {
			b.Fatal(err)
		}
		n++
		if n == b.N {
			break
		}
	}
}
