package client

import (
	"crypto/tls"
	"net"
	"reflect"
	"time"
)

// socketOf returns the socket of a driver's connection or transaction, or nil. This package imports no driver, so it
// follows the methods of pgx and of wrappers such as otelsql by their names. lib/pq has only an unexported field.
func socketOf(ofDriver any) net.Conn {
	defer func() { _ = recover() }() // a mock may not implement such a method
	const wrappersMax = 6
	v := reflect.ValueOf(ofDriver)
	for range wrappersMax {
		if socket, ok := v.Interface().(net.Conn); ok {
			return socket
		}
		v = innerConnection(v)
		if !v.IsValid() {
			break
		}
	}
	return nil
}

func innerConnection(v reflect.Value) reflect.Value {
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
	if encrypted, ok := socket.(*tls.Conn); ok {
		socket = encrypted.NetConn()
	}
	tcp, ok := socket.(*net.TCPConn)
	if !ok {
		return
	}
	const probes = 3
	const interval = silenceMax / (probes + 1)
	_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: interval, Interval: interval, Count: probes})
	limitRetransmissions(tcp, silenceMax)
}
