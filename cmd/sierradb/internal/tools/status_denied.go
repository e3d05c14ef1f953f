package tools

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"strings"
	"sync"

	"sierradb/client"
)

// A client passes over a node that answers DENIED. If status did so too, a rolling restart could lock the applications
// out of one node after the other, and would look healthy until the last one.

// optionsOfEachNode returns the options for each address of a valid list, or nil if there is only one.
func optionsOfEachNode(o client.Options) (each []client.Options) {
	list := strings.ReplaceAll(o.Addr, "rediss://", "redis://")
	if list != o.Addr && o.TLS == nil {
		o.TLS = new(tls.Config)
	}
	addresses, err := client.ParseAddresses(list, 9090)
	if err != nil || len(addresses) == 1 {
		return nil
	}
	for _, o.Addr = range addresses {
		each = append(each, o)
	}
	return each
}

// denials returns the messages of the nodes that answer DENIED. The report already names those that are down.
func denials(nodes []client.Options) []string {
	ctx, cancel := context.WithTimeout(context.Background(), statusMax)
	defer cancel()
	messages := make([]string, len(nodes))
	var asking sync.WaitGroup
	for i, o := range nodes {
		asking.Go(func() {
			if err := checkReachable(ctx, o); errors.Is(err, client.ErrDenied) {
				messages[i] = err.Error()
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(messages, func(message string) bool { return message == "" })
}
