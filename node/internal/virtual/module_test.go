package virtual

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/commands"
	"sierradb/core/event"
)

// parseTransfer reads TRANSFER <from> <to> <id>, which moves a coin.
func parseTransfer(a *commands.Args) func(*commands.Steps) error {
	var from event.Selection
	a.StreamKey(&from)
	to := a.Stream()
	id := a.UUID("id")
	return func(s *commands.Steps) error {
		isDone := false
		expected, err := s.Fold(&from, func(ev *event.Event) { isDone = isDone || ev.ID == id })
		if err == nil && !isDone {
			_, err = s.Append(event.Transaction{Events: []event.NewEvent{
				{Stream: from.Stream.ID, Name: "Withdrawn", ID: id, GivenID: true, Expected: expected},
				{Stream: to, Name: "Deposited", ID: uuid.NewSHA1(id, []byte("deposit")), GivenID: true},
			}})
		}
		s.OK()
		return err
	}
}

// transferAndRead makes the nth transfer of a bank, and wants exactly n deposits afterwards.
func (r *run) transferAndRead(db *client.Client, bank, n int) {
	from, to, id := fmt.Sprintf("{%d}a", bank), fmt.Sprintf("{%d}b", bank), uuid.New()
	r.eventually(func() error {
		_, err := db.DoRepeatable(r.Context(), "TRANSFER", from, to, id)
		if errors.Is(err, client.ErrWrongVersion) {
			r.Errorf("the only writer of %s is refused: %v", from, err)
		}
		return err
	})
	r.eventually(func() error {
		page, err := db.StreamPage(r.Context(), to, client.ScanOptions{})
		if err == nil && len(page.Events) != n {
			r.Errorf("%s has %d deposits after %d transfers", to, len(page.Events), n)
		}
		return err
	})
}

// TestModuleAndRoutedReads has more nodes than replicas.
func TestModuleAndRoutedReads(t *testing.T) {
	eachSeed(t, func(r *run) {
		c := newCluster(r, 5)
		c.options.Buckets = 4
		c.options.Commands = commands.Builtin()
		spec := commands.Spec{Name: "TRANSFER", Flags: commands.Write, Errors: commands.StoreErrors(commands.NotFound)}
		c.options.Commands.Add(commands.Func(spec, parseTransfer))
		var addresses []string
		for _, m := range c.start().machines {
			addresses = append(addresses, m.address(clientPort))
		}
		h := &host{net: c.net, ip: net.IPv4(127, 0, 2, 1)}
		db, err := client.New(client.Options{
			Addr: strings.Join(addresses, ","), Dial: h.dial, TLS: c.clientTLS,
		})
		r.must(err)
		defer db.Close()
		var isOver atomic.Bool
		var banks sync.WaitGroup
		defer banks.Wait()
		defer isOver.Store(true)
		for bank := range 8 {
			banks.Go(func() {
				for n := 1; !isOver.Load(); n++ {
					r.transferAndRead(db, bank, n)
					<-time.After(rand.N(time.Second))
				}
			})
		}
		for range 3 {
			<-time.After(3 * time.Second)
			c.strike(pick(r, faults...))
		}
	})
}
