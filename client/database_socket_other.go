//go:build !linux

package client

import "net"

// watchSocket leaves it to the system to notice a peer that is gone.
func watchSocket(net.Conn, socketPatience) (stop func()) { return func() {} }
