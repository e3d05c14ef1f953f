package console

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"sierradb/client"
)

// downloadMax is how long a browser may take for a download.
const downloadMax = 5 * time.Minute

// downloads sends the payload or the metadata of an event as a file. A download holds the whole event until it ends, so
// it keeps its turn for that long, and shares no turns with the pages.
type downloads struct{ endpoint }

func (d *downloads) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := d.send(w, r); err != nil {
		fail(w, r, err)
	}
}

func (d *downloads) send(w http.ResponseWriter, r *http.Request) error {
	q := parseQuery(r.URL.RawQuery)
	address, part := parseAddress(q), q.oneOf("part", "payload", "metadata")
	if part == "" {
		q.expected("part", "payload or metadata")
	}
	if q.err != nil {
		return q.err
	}
	ctx, cancel := context.WithTimeout(r.Context(), loadMax)
	defer cancel()
	endTurn, err := d.awaitTurn(ctx)
	if err != nil {
		return err
	}
	defer endTurn()
	var e client.Event
	v := d.visit(r)
	err = v.turn(ctx, func(ctx context.Context) (err error) {
		e, err = address.get(ctx, v)
		return err
	})
	v.disconnect()
	if err != nil {
		return err
	}
	content, extension := e.Payload, "bin"
	if part == "metadata" {
		content = e.Metadata
	}
	if json.Valid(content) {
		extension = "json"
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="%s-%s.%s"`, e.ID, part, extension))
	w.Header().Set("Content-Length", strconv.Itoa(len(content)))
	http.NewResponseController(w).SetWriteDeadline(time.Now().Add(downloadMax))
	w.Write(content)
	return nil
}
