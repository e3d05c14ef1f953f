package console

import (
	"bytes"
	"fmt"
	"html"
	"io"
	"net/http"
	"strings"
	"time"
)

const (
	eventStream = "text/event-stream"
	livesMax    = 64 // half of the connections that a node allows for HTTP
	restMin     = 500 * time.Millisecond
	restMax     = 10 * time.Second
	idleRestMax = 5 * time.Second
	sendMax     = 30 * time.Second // for the browser to take a message
)

// oneLine keeps HTML within one field of a server-sent event, which ends at CR as well as at LF.
var oneLine = strings.NewReplacer("\r", "&#13;", "\n", "&#10;")

func writeEvent(w io.Writer, event, data string) {
	fmt.Fprintf(w, "event: %s\ndata: %s\n\n", event, oneLine.Replace(data))
}

// restAfter returns how long a live page waits after a load that took some time. An expensive page rests longer, to
// leave the node to its clients. If it has not changed, it rests much longer: a list that asks hundreds of buckets
// would otherwise keep all their replicas awake.
func restAfter(took time.Duration, isSame bool) time.Duration {
	rest := min(max(restMin, 4*took), restMax)
	if isSame {
		return max(rest, min(250*took, idleRestMax))
	}
	return rest
}

// A pacedPage keeps its own budget, and so says how long it rests. The browser expects it within five seconds.
type pacedPage interface{ rest() time.Duration }

// A chartedPage has counters after each load, from which the browser draws charts.
type chartedPage interface{ sample() []byte }

// follow sends the content of a page whenever it has changed, until the browser leaves or its user loses the right.
// Each message replaces the last, so nothing piles up for a slow browser, and one that reconnects needs no position.
func (e *endpoint) follow(w http.ResponseWriter, r *http.Request, v *visit, f frame) {
	w.Header().Set("Content-Type", eventStream)
	w.Header().Set("X-Accel-Buffering", "no")
	control := http.NewResponseController(w)
	send := func(event, data string) error {
		control.SetWriteDeadline(time.Now().Add(sendMax))
		writeEvent(w, event, data)
		return control.Flush()
	}
	if r.Method == http.MethodHead {
		return
	}
	select {
	case e.lives <- struct{}{}:
		defer func() { <-e.lives }()
	default:
		send("trouble", fmt.Sprintf("This node already serves %d live pages.", livesMax))
		return
	}
	for shown := []byte(nil); ; {
		began := time.Now()
		content, err := e.render(r.Context(), v, f, "content")
		isSame := err == nil && bytes.Equal(content, shown)
		rest := restAfter(time.Since(began), isSame)
		if p, ok := f.Page.(pacedPage); ok {
			rest = p.rest()
		} else {
			send("rest", fmt.Sprint(rest.Milliseconds())) // so that the browser can tell when the next load is overdue
		}
		// On a busy node, what a load has read first is seconds old when the load ends.
		send("age", fmt.Sprint(time.Since(began).Milliseconds()))
		if p, ok := f.Page.(chartedPage); ok && err == nil && p.sample() != nil {
			send("sample", string(p.sample())) // the next message fails, too, if the browser is gone
		}
		switch {
		case err != nil && failureOf(err).Status == http.StatusUnauthorized:
			send("ended", loginEnded)
			return
		case err != nil && failureOf(err).Status < http.StatusInternalServerError:
			send("ended", html.EscapeString(plain(err.Error())))
			return
		case err != nil:
			err = send("trouble", html.EscapeString(plain(failureOf(err).Text)))
		case isSame:
			err = send("same", "") // so that proxies keep the connection, and a browser that is gone is noticed
		default:
			err = send("content", string(content))
		}
		shown = content
		if err != nil {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-time.After(rest):
		}
	}
}
