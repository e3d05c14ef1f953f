package client_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/core/route"
)

// mark stands for a number in a frame.
const mark = 123454321

// BenchmarkFollow measures what the client spends on an event of 256
// bytes, from the socket to the loop, beside a node that costs next to nothing.
func BenchmarkFollow(b *testing.B) {
	node := playFor(b, func(c *fakeConn) {
		c.want("ESUB", "s", "FROM", behind(0), "WINDOW", "1024")
		c.subscribed()
		left := make(chan struct{})
		go func() { // writes of whole frames may mix
			defer close(left)
			for _, ok := c.next(); ok; _, ok = c.next() {
				c.write("+OK\r\n")
			}
		}()
		// Rendering must cost little beside reading: only three numbers change.
		frame := strings.Replace(messageFrame(mark,
			eventFrame("s", route.KeyOf("s"), 1, mark, mark, strings.Repeat("x", 256))),
			behind(mark), strings.Repeat("A", len(behind(mark))), 1)
		parts := strings.Split(frame, fmt.Sprint(mark))
		var burst []byte
		for v := range b.N {
			for i, part := range parts {
				burst = append(burst, part...)
				if i < len(parts)-1 {
					burst = strconv.AppendInt(burst, int64(v), 10)
				}
			}
			if len(burst) > 1<<16 {
				c.nc.Write(burst)
				burst = burst[:0]
			}
		}
		c.write(string(burst))
		<-left
	})
	c, err := client.New(client.Options{Addr: node.addr})
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	b.ReportAllocs()
	b.SetBytes(256)
	n := 0
	for _, err := range c.Follow(b.Context(), client.Streams("s"), behind(0)) {
		if err != nil {
			b.Fatal(err)
		}
		n++
		if n == b.N {
			break
		}
	}
}
