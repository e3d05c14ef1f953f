//go:build !linux

package client

import (
	"net"
	"time"
)

// limitRetransmissions leaves that limit to the system.
func limitRetransmissions(*net.TCPConn, time.Duration) {}
