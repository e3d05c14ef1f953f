package loop

// HandOver does nothing.
//
// Deprecated: A socket stays on its loop. Use several loops, or none, to serve clients on more cores.
func (l *Loop) HandOver(toGoroutines bool) {}

// HandedOver returns false.
//
// Deprecated: A socket stays on its loop.
func (l *Loop) HandedOver() bool { return false }
