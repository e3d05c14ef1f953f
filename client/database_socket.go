package client

import (
	"crypto/tls"
	"iter"
	"net"
	"reflect"
	"time"
)

// socketOf returns the socket of a driver's connection or transaction, or nil.
func socketOf(ofDriver any) net.Conn {
	for layer := range layersOf(ofDriver) {
		if socket, ok := layer.Interface().(net.Conn); ok {
			return socket
		}
	}
	return nil
}

// layersOf yields a driver's connection or transaction, and then each connection that it wraps. This package imports
// no driver, so it follows the methods of pgx and of wrappers such as otelsql by their names. lib/pq has only an
// unexported field.
func layersOf(ofDriver any) iter.Seq[reflect.Value] {
	return func(yield func(reflect.Value) bool) {
		const layersMax = 6
		v := reflect.ValueOf(ofDriver)
		for range layersMax {
			if !v.IsValid() || !yield(v) {
				return
			}
			v = innerConnection(v)
		}
	}
}

func innerConnection(v reflect.Value) reflect.Value {
	defer func() { _ = recover() }() // a mock may not implement such a method
	// The linker keeps all methods of the program unless these names are constants.
	for _, method := range []reflect.Value{v.MethodByName("PgConn"), v.MethodByName("Conn"), v.MethodByName("Raw")} {
		if method.IsValid() && method.Type().NumIn() == 0 && method.Type().NumOut() == 1 {
			return reflect.ValueOf(method.Call(nil)[0].Interface())
		}
	}
	if v.Kind() != reflect.Pointer || v.Elem().Kind() != reflect.Struct {
		return reflect.Value{}
	}
	field := v.Elem().FieldByName("c")
	if !field.IsValid() || field.Type() != reflect.TypeFor[net.Conn]() {
		return reflect.Value{}
	}
	return reflect.ValueOf(*(*net.Conn)(field.Addr().UnsafePointer()))
}

// silenceMax is how long the peer of a database's socket may acknowledge nothing.
const silenceMax = 20 * time.Second

// limitSilence has the operating system close a socket whose peer is gone. That also works for a pool with only one
// connection, which leaves none for a probe. The server's system answers however slow a statement is.
func limitSilence(socket net.Conn) {
	tcp, ok := tcpOf(socket)
	if !ok {
		return
	}
	const probes = 3
	const interval = silenceMax / (probes + 1)
	_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: interval, Interval: interval, Count: probes})
	limitRetransmissions(tcp, silenceMax)
}

// liftWriteLimit prepares a socket for the other users of its pool. The limit would also end their large writes to a
// healthy server that reads nothing for so long, as while it waits for a lock. Keepalive has no such effect, and stays.
func liftWriteLimit(socket net.Conn) {
	if tcp, ok := tcpOf(socket); ok {
		limitRetransmissions(tcp, 0)
	}
}

func tcpOf(socket net.Conn) (*net.TCPConn, bool) {
	if encrypted, ok := socket.(*tls.Conn); ok {
		socket = encrypted.NetConn()
	}
	tcp, ok := socket.(*net.TCPConn)
	return tcp, ok
}
