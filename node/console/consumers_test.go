package console

import (
	"strings"
	"testing"

	"sierradb/client"
)

func TestClusterShowsAReaderThatKeepsReconnecting(t *testing.T) {
	s := newSite(t, "")
	s.append(client.NewEvent{Stream: "order-1", Name: "Paid"})
	s.append(client.NewEvent{Stream: "order-2", Name: "Paid"})
	read := func(name string) *client.Client {
		db, err := client.New(client.Options{Addr: "local:0", Dial: s.dial, User: "admin", Password: "secret", Name: name})
		check(t, err)
		_, err = db.Do(t.Context(), "EPREAD", "*", "FROM", "0")
		check(t, err)
		return db
	}
	defer read("sales:probe").Close()
	for range 1000 { // the node hears of a closed connection a little later
		check(t, read("sales").Close())
		if strings.Contains(s.get("cluster", 200), "keeps reconnecting") {
			break
		}
	}
	s.get("cluster", 200, "sales", "2 events", "keeps reconnecting", "!probe")
}
