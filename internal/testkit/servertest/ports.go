package servertest

import (
	"errors"
	"net"
	"os"
	"strconv"
	"sync"
)

// These ports are below those that the kernel gives to outgoing connections, so that none takes the port of a server
// while that is down. The tests of the clients in other languages use the ports below and above them.
const (
	firstPort = 10_000
	endPort   = 29_000
	blockSize = 100
	blocks    = (endPort - firstPort) / blockSize
	// heldMax is how many blocks a process keeps. It then gives up the oldest one.
	heldMax = 40
)

// A portPool hands out ports that no other process hands out. It owns a block of ports as long as it listens on the
// first one.
type portPool struct {
	mu    sync.Mutex
	block int // that was tried last
	held  []net.Listener
	next  int
	end   int
}

var ports = portPool{block: os.Getpid() % blocks}

// FreeAddresses returns loopback addresses where nobody listens. No address is returned twice soon, also not in another
// process.
func FreeAddresses(n int) ([]string, error) { return ports.take(n) }

func (p *portPool) take(n int) (free []string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for ; len(free) < n; p.next++ {
		if p.next == p.end && !p.takeBlock() {
			return nil, errors.New("no port is free on the loopback interface")
		}
		if ln, err := listenOn(p.next); err == nil {
			free = append(free, ln.Addr().String())
			ln.Close()
		}
	}
	return free, nil
}

func (p *portPool) takeBlock() bool {
	if len(p.held) == heldMax {
		p.held[0].Close()
		p.held = p.held[1:]
	}
	for range blocks {
		p.block = (p.block + 1) % blocks
		first := firstPort + p.block*blockSize
		if ln, err := listenOn(first); err == nil {
			p.held = append(p.held, ln)
			p.next = first + 1
			p.end = first + blockSize
			return true
		}
	}
	return false
}

func listenOn(port int) (net.Listener, error) {
	return net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
}
