package tools

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
)

// runAlive asks /healthz, which needs neither a password nor TLS.
func (c *statusCall) runAlive() (int, error) {
	addresses, err := client.ParseAddresses(strings.ReplaceAll(c.address, "rediss://", "redis://"), 9090)
	switch {
	case err != nil:
		return cmdline.ExitError, fmt.Errorf("--address: %w", err)
	case len(addresses) > 1:
		return cmdline.ExitError, errors.New("--alive asks one node: expected one address")
	case c.users != "":
		return cmdline.ExitError, errors.New("--alive and --users exclude each other")
	}
	// This transport ignores HTTP_PROXY, which containers often inherit.
	web := &http.Client{Timeout: statusMax, Transport: &http.Transport{DisableKeepAlives: true}}
	health := url.URL{Scheme: "http", Host: addresses[0], Path: "/healthz"}
	return c.untilWell(func(bool) (int, error) {
		reply, err := web.Get(health.String())
		if err != nil {
			return cmdline.ExitError, err
		}
		defer reply.Body.Close()
		if reply.StatusCode != http.StatusOK {
			return cmdline.ExitError, fmt.Errorf("%s answers %s", &health, reply.Status)
		}
		if c.json {
			return cmdline.ExitOK, c.printJSON(map[string]bool{"alive": true})
		}
		c.printf("alive")
		return cmdline.ExitOK, nil
	})
}
