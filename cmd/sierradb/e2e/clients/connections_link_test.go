package clients

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/internal/testkit/proxytest"
)

// The services give a node one second for a transfer, which takes three seconds on the slow link.
const (
	transferBytes  = 1 << 20
	bytesPerSecond = transferBytes / 3
)

// A slowLink lies between a service and its balancer.
type slowLink struct {
	isSlow     atomic.Bool
	hangsAfter atomic.Int64 // if positive, the connection that moves the last of so many bytes hangs for ever
}

// start returns an address that leads over the link, and through the faults of a balancer, to a server.
func (l *slowLink) start(t *testing.T, server string, next proxytest.Faults) string {
	config := net.ListenConfig{Control: useSmallBuffers}
	ln, err := config.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return proxytest.StartOn(t, ln, server, func(conn *proxytest.Conn, data []byte, isRequest bool) []byte {
		size := int64(len(data))
		if left := l.hangsAfter.Add(-size); left <= 0 && left+size > 0 {
			<-t.Context().Done()
		}
		if l.isSlow.Load() {
			select {
			case <-time.After(time.Duration(size) * time.Second / bytesPerSecond): // the time on the wire
			case <-t.Context().Done():
			}
		}
		return next(conn, data, isRequest)
	})
}

func (s *caseService) upload() {
	s.transfer(fmt.Sprint("upload ", transferBytes), "uploaded")
}

func (s *caseService) download() {
	const count = 64
	payload := []byte(`"` + strings.Repeat("x", transferBytes/count) + `"`)
	for range count {
		e := client.NewEvent{Stream: "down-" + s.stream, Name: "Large", Payload: payload}
		if _, err := s.run.DB.Append(s.run.Context(), e); err != nil {
			s.run.Fatal(err)
		}
	}
	s.transfer("download", fmt.Sprint("downloaded ", count))
}

// transfer repeats a command that fails, because on a busy machine a healthy node can be silent for a second, too.
func (s *caseService) transfer(command, success string) {
	const tries = 8
	for range tries {
		failures := s.said("failed")
		s.tell(command)
		s.run.Await(s.Language+" ends its "+command, func() bool { return s.said(success)+s.said("failed") > failures })
		if s.said(success) > 0 {
			return
		}
	}
	s.run.Fatalf("%s has failed %d times in %s", command, tries, s.Language)
}
