package console

import (
	"cmp"
	"context"
	"net/http"
	"strings"

	"sierradb/core/access"
)

// The login page hands its name and password to the browser's own store for Basic authentication: see static/login.js.
// So the node keeps no sessions and checks the password in each request, and the browser sends it to no other port of
// the host, as it would a cookie.
//
// A session would also belong to one node, and its form would need POST, which the port refuses so that no web page can
// send commands. Without sessions, a revoked password ends a login at once, and a login works on every node behind a
// load balancer. In return, the form and the logout need JavaScript, and a login has no time limit. No standard says
// when a browser keeps or drops a password, so the script checks the result of both steps.

// Challenge answers that a request needs Basic authentication. A browser then opens its own dialog.
func Challenge(w http.ResponseWriter, _ *http.Request, why string) {
	w.Header().Set("WWW-Authenticate", `Basic realm="SierraDB", charset="UTF-8"`)
	http.Error(w, why, http.StatusUnauthorized)
}

// AskForLogin answers a request for a page whose sender has not logged in. A browser gets the login page, and any other
// program gets a [Challenge]. It reads nothing from the node.
func AskForLogin(w http.ResponseWriter, r *http.Request, why string) {
	switch accept := r.Header.Get("Accept"); {
	case accept == eventStream: // a browser would hide any other status from the page
		w.Header().Set("Content-Type", eventStream)
		writeEvent(w, "ended", loginEnded)
	case !strings.Contains(accept, "text/html") || r.URL.Query().Has("dialog"):
		Challenge(w, r, why)
	default:
		p := &loginPage{IsRefused: userOf(r) != ""}
		if why != NoLogin {
			p.Why = why
		}
		// The status needs a challenge, and no browser has a dialog for this one.
		w.Header().Set("WWW-Authenticate", `Form realm="SierraDB"`)
		frame{Name: "login", Root: rootOf(r), Page: p}.respond(w, http.StatusUnauthorized)
	}
}

// NoLogin is the answer to a request with a missing or a wrong password.
const NoLogin = "expected the name and the password of a user"

// loginEnded ends a live page.
const loginEnded = "Your login has ended. Load the page again to log in."

var errNoLogin = &failure{http.StatusUnauthorized, NoLogin}

// Public returns the handler of what the login page needs, for the paths /static/ and /logout. It serves no data.
func Public() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /static/{file}", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFileFS(w, r, files, "static/"+r.PathValue("file"))
	})
	// A browser drops the password that it keeps for a server once that server has refused it.
	mux.HandleFunc("GET /logout", func(w http.ResponseWriter, r *http.Request) {
		Challenge(w, r, "to log out, use the button of the console, or close the browser")
	})
	mux.HandleFunc("GET /", notFound)
	return mux
}

type loginPage struct {
	Why       string // the visitor needs a login, if that is not obvious
	IsRefused bool   // the browser has sent a password
}

func (p *loginPage) Title() string                      { return "Log in" }
func (p *loginPage) load(context.Context, *visit) error { return nil }

// serveLogin is reached with a valid password, or on a node that has pages for visitors without one.
func serveLogin(w http.ResponseWriter, r *http.Request) {
	switch {
	case userOf(r) == "":
		AskForLogin(w, r, NoLogin)
	case r.URL.Query().Has("check"):
		w.WriteHeader(http.StatusNoContent)
	default:
		w.Header().Set("Location", rootOf(r)) // http.Redirect would make it absolute
		w.WriteHeader(http.StatusSeeOther)
	}
}

// userOf returns who has logged in, or "".
func userOf(r *http.Request) string {
	if name, _, given := r.BasicAuth(); given {
		return cmp.Or(name, access.DefaultName)
	}
	return ""
}
