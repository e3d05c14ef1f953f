package client

import (
	"context"
	"regexp"
	"strconv"
	"strings"
	"time"

	"sierradb/commands/resp3"
)

// Node is a node's description of itself.
type Node struct {
	Server     string // "sierradb"
	Version    string
	PeerID     string // survives a restart of the node
	Partitions int    // number of partitions
	Connection uint64 // number of the connection
	// A connection that sends a larger argument or command is closed.
	ArgumentMax, CommandMax int
	Mode, Role              string
}

// Hello returns the node's description of itself.
func (c *Client) Hello(ctx context.Context) (Node, error) {
	v, _, err := c.run(ctx, retryRead, newCommand("HELLO"))
	if err != nil {
		return Node{}, err
	}
	return nodeFrom(v)
}

// isPreviousRelease reports whether the node knows neither due times nor CLIENT COMMIT-TIMES.
func (n *Node) isPreviousRelease() bool { return strings.HasPrefix(n.Version, "0.11.") }

// tooOld matches the versions before 0.11.0. Such a server lacks options and fields on which the client relies.
var tooOld = regexp.MustCompile(`^0\.(\d|10)\.`)

func nodeFrom(v Value) (Node, error) {
	r := fieldReader{v: v}
	if version := r.text("version"); tooOld.MatchString(version) {
		return Node{}, &Error{
			Code: "NOPROTO",
			Text: "the server runs SierraDB " + version + ", and this client needs 0.11.0 or newer: upgrade the servers first",
		}
	}
	n := Node{
		Server:     r.text("server"),
		Version:    r.text("version"),
		PeerID:     r.text("peer_id"),
		Partitions: int(r.count("num_partitions")),
		Connection: r.count("id"),
		Mode:       r.text("mode"),
		Role:       r.text("role"),

		ArgumentMax: int(r.count("max_argument_bytes")),
		CommandMax:  int(r.count("max_command_bytes")),
	}
	if proto, ok := v.Get("proto"); r.err == nil && (!ok || proto.Int != 3) {
		r.fail("proto 3")
	}
	return n, r.err
}

// Ping checks that the node answers.
func (c *Client) Ping(ctx context.Context) error {
	v, _, err := c.run(ctx, retryRead, newCommand("PING"))
	if err == nil && v.Text() != "PONG" {
		err = unexpected("PONG", v)
	}
	return err
}

// Info returns the text of INFO: all sections, or the given ones.
func (c *Client) Info(ctx context.Context, sections ...string) (string, error) {
	v, _, err := c.run(ctx, retryRead, newCommand(append([]string{"INFO"}, sections...)...))
	if err != nil {
		return "", err
	}
	if v.Kind != resp3.KindBulk && v.Kind != resp3.KindVerbatim {
		return "", unexpected("a text", v)
	}
	return v.Text(), nil
}

// Time returns the node's wall clock.
func (c *Client) Time(ctx context.Context) (time.Time, error) {
	v, _, err := c.run(ctx, retryRead, newCommand("TIME"))
	if err != nil {
		return time.Time{}, err
	}
	if len(v.Elems) == 2 {
		seconds, secondsErr := strconv.ParseInt(v.Elems[0].Text(), 10, 64)
		micros, microsErr := strconv.ParseInt(v.Elems[1].Text(), 10, 64)
		if secondsErr == nil && microsErr == nil {
			return time.Unix(seconds, micros*1000).UTC(), nil
		}
	}
	return time.Time{}, unexpected("two numbers", v)
}
