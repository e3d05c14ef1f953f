package sim

import (
	"strconv"
)

// malformed makes a request that the node must refuse.
func (g *Gen) malformed() *Request {
	if g.Chance(1, 8) {
		return g.notARequest()
	}
	wl := choose(g.Rand, g.w.traffic.Workloads...)
	if wl.Bad == nil {
		return g.workloadOf("PING").Gen(g)
	}
	return &Request{Workload: wl, Args: wl.Bad(g), Bad: true}
}

// notARequest makes bytes that are no request, or exceed the node's limits: the
// connection ends with an error.
func (g *Gen) notARequest() *Request {
	raw := choose(g.Rand, notRequests...)
	switch g.Intn(6) {
	case 0:
		if n := g.knobs.BulkMax; n > 0 {
			raw = "*2\r\n$4\r\nECHO\r\n$" + strconv.Itoa(n+1) + "\r\n"
			if g.Chance(1, 2) {
				raw += string(make([]byte, n+1)) + "\r\n"
			}
		}
	case 1:
		if n := g.knobs.ArgsMax; n > 0 {
			raw = "*" + strconv.Itoa(n+1) + "\r\n$4\r\nECHO\r\n"
		}
	}
	return &Request{Raw: []byte(raw), Bad: true}
}

// notRequests are bytes that are no request.
var notRequests = []string{
	"*1\r\n$-5\r\nPING\r\n", "*99999999999999999999\r\n", "*2\r\n$4\r\nECHO\r\n$10737418240\r\n",
	"*2000000000\r\n$3\r\nfoo\r\n",
	"*1\r\n*1\r\n$4\r\nPING\r\n", "*1\r\n$4\r\nPINGxx", "*1\r\n$x\r\n", "*-7\r\n", ">1\r\n+PING\r\n", "%1\r\n+a\r\n+b\r\n",
}

// lateAppend makes an append that the session must never read: it comes after QUIT,
// after bytes that are no request, or is cut short by the end of the client's side. No
// client registered it, so it counts as a phantom if it ever lands.
func (g *Gen) lateAppend() []byte {
	return encodeRequest(argv("EAPPEND", g.stream(), "unheard"))
}

// argvNull makes arguments, the last of which is null.
func argvNull(words ...string) [][]byte { return append(argv(words...), nil) }

// isPlain says whether a request can be sent as an inline command.
func isPlain(args [][]byte) bool {
	if len(args) > 100 {
		return false // beyond the limit for a line
	}
	for _, a := range args {
		if len(a) == 0 || len(a) > 200 {
			return false
		}
		for _, c := range a {
			if c <= ' ' || c > '~' || c == '"' || c == '\'' || c == '\\' {
				return false
			}
		}
	}
	return true
}

// inlineRequest encodes a request as people type it.
func inlineRequest(args [][]byte) []byte {
	var b []byte
	for i, a := range args {
		if i > 0 {
			b = append(b, ' ')
		}
		b = append(b, a...)
	}
	return append(b, "\r\n"...)
}
