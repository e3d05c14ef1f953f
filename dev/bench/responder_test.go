package main

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"fmt"
	"log"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"sierradb/commands/resp3"
)

// responderVariable turns this test binary into a server that keeps versions, and no
// events: enough to see whether the bench asks the right things. As a binary it takes the flags
// of SierraDB and of redis-server.
const responderVariable = "BENCH_TEST_RESPONDER"

func TestMain(m *testing.M) {
	if os.Getenv(responderVariable) == "" {
		os.Exit(m.Run())
	}
	if slices.Contains(os.Args, "--version") {
		fmt.Println("Redis server v=7.1.2 sha=00000000:0")
		return
	}
	ln, err := net.Listen("tcp", responderAddr(os.Args))
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	r := new(responder)
	for _, arg := range os.Args {
		if path := strings.TrimPrefix(arg, "tls.key="); filepath.IsAbs(path) && filepath.Ext(path) == ".pem" {
			pair, err := tls.LoadX509KeyPair(path, path)
			if err != nil {
				log.Fatal(err)
			}
			r.tls = &tls.Config{Certificates: []tls.Certificate{pair}}
		}
	}
	r.serve(ln)
}

// responderAddr reads where to listen.
func responderAddr(args []string) string {
	if i := slices.Index(args, "--client-address"); i >= 0 {
		return args[i+1]
	}
	return "127.0.0.1:" + args[max(slices.Index(args, "--port"), slices.Index(args, "--tls-port"))+1]
}

// A responder answers the commands of the bench. Streams belong to one connection, so it keeps
// a table for each.
type responder struct {
	refuse  string        // a command that is answered by an error
	appends atomic.Uint64 // that it has answered
	tls     *tls.Config   // if it is set, connections without TLS can only PING
}

// A peekedConn is a connection whose first bytes are in a buffer.
type peekedConn struct {
	net.Conn
	in *bufio.Reader
}

func (c peekedConn) Read(p []byte) (int, error) { return c.in.Read(p) }

func (r *responder) serve(ln net.Listener) {
	for {
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		go r.converse(conn)
	}
}

func (r *responder) converse(conn net.Conn) {
	defer conn.Close()
	if r.tls != nil {
		in := bufio.NewReader(conn)
		if first, _ := in.Peek(1); string(first) == "*" {
			conn.Write(resp3.AppendSimple(nil, "PONG"))
			return
		}
		conn = tls.Server(peekedConn{conn, in}, r.tls)
	}
	commands := resp3.NewReader(resp3.Limits{})
	versions := make(map[string]int)
	buf := make([]byte, 64<<10)
	for {
		n, err := conn.Read(buf)
		if err != nil {
			return
		}
		commands.Feed(bytes.Clone(buf[:n]))
		var out []byte
		for {
			args, ok, err := commands.Next()
			if err != nil {
				return
			}
			if !ok {
				break
			}
			out = r.answer(out, args, versions)
		}
		if _, err := conn.Write(out); err != nil {
			return
		}
	}
}

// answer appends the reply to a command.
func (r *responder) answer(out []byte, args [][]byte, versions map[string]int) []byte {
	name := string(args[0])
	if name == r.refuse {
		return resp3.AppendError(out, "BUSY not now")
	}
	switch name {
	case "PING", "EPREAD": // which show that a server has started
		return resp3.AppendSimple(out, "PONG")
	case "HELLO":
		return resp3.AppendSimple(resp3.AppendSimple(resp3.AppendMap(out, resp3.RESP3, 1), "proto"), string(args[1]))
	case "EAPPEND":
		r.appends.Add(1)
		return answerAppend(out, args, versions)
	case "XADD":
		if len(args) != 5 || len(args[4]) != payloadBytes {
			return resp3.AppendError(out, "ERR syntax")
		}
		return resp3.AppendBulkString(out, "1-1")
	}
	return resp3.AppendError(out, "ERR unknown command")
}

// answerAppend checks an EAPPEND as the real server would.
func answerAppend(out []byte, args [][]byte, versions map[string]int) []byte {
	if len(args) < 5 || string(args[len(args)-2]) != "PAYLOAD" || len(args[len(args)-1]) != payloadBytes {
		return resp3.AppendError(out, "INVALIDARG expected a stream, a name and a payload")
	}
	stream := string(args[1])
	count := versions[stream]
	if string(args[3]) == "EXPECTED_VERSION" {
		want := "empty"
		if count > 0 {
			want = strconv.Itoa(count - 1)
		}
		if got := string(args[4]); got != want {
			return resp3.AppendError(out, "WRONGVER "+stream+" is at "+want+", not at "+got)
		}
	}
	versions[stream]++
	out = resp3.AppendMap(out, resp3.RESP3, 2)
	out = resp3.AppendSimple(resp3.AppendSimple(out, "event_id"), fmt.Sprintf("id-%s-%d", stream, count))
	return resp3.AppendInt(resp3.AppendSimple(out, "partition_id"), 7)
}

// startResponder runs a responder inside the test and returns its address.
func startResponder(t *testing.T, r *responder) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	go r.serve(ln)
	return ln.Addr().String()
}
