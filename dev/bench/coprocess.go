package main

import (
	"bufio"
	"io"
	"os"
	"os/exec"

	"sierradb/internal/testkit/servertest"
)

// A coprocess is a program that takes and prints lines.
type coprocess struct {
	*servertest.Process
	in  io.WriteCloser
	out *bufio.Reader
}

// startCoprocess starts a program that ends with the servers.
func (b *bench) startCoprocess(cmd *exec.Cmd) (*coprocess, error) {
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if cmd.Stderr == nil {
		cmd.Stderr = os.Stderr
	}
	servertest.LeadGroup(cmd) // so that it does not get the terminal's interrupt while it is still needed
	p, err := servertest.Start(cmd, "")
	if err != nil {
		return nil, err
	}
	b.stops = append(b.stops, func() error {
		p.Kill()
		return nil
	})
	return &coprocess{Process: p, in: in, out: bufio.NewReader(out)}, nil
}
