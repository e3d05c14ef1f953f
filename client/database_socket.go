package client

import (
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

// A socketPatience says how often the socket of a slow transaction is examined, and how long its peer may acknowledge
// nothing.
type socketPatience struct{ lookEvery, silenceMax time.Duration }
