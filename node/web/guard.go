package web

import (
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"sierradb/commands"
	"sierradb/core/access"
	"sierradb/node/console"
)

// restrict keeps browsers from running, framing or storing what they get, and refuses bodies, which could come slowly.
func restrict(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "+
			"connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Cache-Control", "no-store")
		h.Set("Referrer-Policy", "no-referrer")
		if r.ContentLength != 0 {
			h.Set("Connection", "close")
			http.NewResponseController(w).SetReadDeadline(time.Now())
			http.Error(w, "expected GET or HEAD without a body", http.StatusBadRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// admit lets those pass who could also try to log in for commands.
func (s *Server) admit(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Without TLS, browsers don't say where a request comes from, but they obey this.
		w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
		if err := connOf(r).Refusal(); err != nil {
			status := http.StatusForbidden
			if commands.Coded(err).Code == commands.Loading {
				status = http.StatusServiceUnavailable
			}
			http.Error(w, err.Error(), status)
			return
		}
		switch policy := (*s.node.Load()).Policy(); {
		case policy.Denied != nil:
			http.Error(w, policy.Denied.Error(), http.StatusForbidden)
		case policy.Users == access.Everybody && isForwarded(r):
			http.Error(w, "DENIED this node has no users, so it answers no proxy: start it with --users FILE",
				http.StatusForbidden)
		case isForForeignPage(r):
			http.Error(w, "DENIED a page of another site or port may only link to this node", http.StatusForbidden)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// A loginRequest answers a request that lacks a valid password.
type loginRequest func(w http.ResponseWriter, r *http.Request, why string)

// guard lets those pass who could also send commands.
func (s *Server) guard(askForLogin loginRequest, next http.Handler) http.Handler {
	return s.admit(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n := *s.node.Load()
		name, password, given := r.BasicAuth()
		if name == "" {
			name = access.DefaultName
		}
		if given && !n.CheckLogin(name, password, r.RemoteAddr) || !given && n.Policy().Users.Anonymous().User == nil {
			askForLogin(w, r, console.NoLogin)
			return
		}
		connOf(r).Welcome()
		next.ServeHTTP(w, r)
	}))
}

// guardPage also guards against DNS rebinding: a foreign page could point its own name at this node, and read the
// events through the browser of a colleague. It has neither the certificate nor a password, nor a name without a dot.
func (s *Server) guardPage(askForLogin loginRequest, next http.Handler) http.Handler {
	const refusal = "DENIED without a password or TLS, open the pages by an IP address, localhost or a name without a dot"
	return s.guard(askForLogin, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := r.Host
		if h, _, err := net.SplitHostPort(host); err == nil {
			host = h
		}
		_, notAddress := netip.ParseAddr(host)
		name, _, _ := r.BasicAuth()
		users := (*s.node.Load()).Policy().Users
		hasPassword := users.Anonymous().User == nil || name != "" && name != access.DefaultName
		switch {
		case hasPassword || notAddress == nil || !strings.Contains(host, ".") || connOf(r).Encrypted():
			next.ServeHTTP(w, r)
		case users == access.Everybody:
			http.Error(w, refusal, http.StatusForbidden)
		default:
			askForLogin(w, r, refusal)
		}
	}))
}

// isForwarded reports whether a request came through a proxy, whose trusted address says nothing of the client's.
func isForwarded(r *http.Request) bool {
	for name := range r.Header {
		if name == "Forwarded" || name == "Via" || name == "X-Real-Ip" || strings.HasPrefix(name, "X-Forwarded-") {
			return true
		}
	}
	return false
}

// isForForeignPage reports whether a browser says that a page of another site or port would get the answer. The browser
// adds its user's password to such a request, too.
func isForForeignPage(r *http.Request) bool {
	site := r.Header.Get("Sec-Fetch-Site")
	return (site == "cross-site" || site == "same-site") && r.Header.Get("Sec-Fetch-Dest") != "document"
}
