package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"strings"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/setup"
	"sierradb/cmd/sierradb/internal/textfile"
	"sierradb/internal/health"
)

// The methods of [System] that use the client port.

const (
	dialMax   = 3 * time.Second
	answerMax = 30 * time.Second
)

// LoginFlags returns the flags with which a tool logs in as the admin.
func (s *System) LoginFlags() (flags []string) {
	if s.Settings["auth.users"] != "" {
		flags = append(flags, "--user=admin", "--password-file="+s.path(setup.AdminPassword))
	}
	if s.Settings["tls.cert"] != "" {
		flags = append(flags, "--tls-ca="+s.path(setup.Authority))
	}
	return flags
}

// send sends commands to one node as the admin, and returns the replies up to the first error.
func (s *System) send(address string, commands ...[]any) (replies []client.Value, _ error) {
	o := client.Options{Addr: address, Name: "sierradb-cluster", DialTimeout: dialMax, Retry: client.Retry{For: -1}}
	if s.Settings["auth.users"] != "" {
		password, err := textfile.Read(s.path(setup.AdminPassword))
		if err != nil {
			return nil, err
		}
		o.User = "admin"
		o.Password = strings.TrimSpace(string(password))
	}
	if s.Settings["tls.cert"] != "" {
		authorities, err := textfile.Read(s.path(setup.Authority))
		if err != nil {
			return nil, err
		}
		o.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		o.TLS.RootCAs.AppendCertsFromPEM(authorities)
	}
	db, err := client.New(o)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	for _, command := range commands {
		ctx, cancel := context.WithTimeout(context.Background(), answerMax)
		reply, err := db.Do(ctx, command...)
		cancel()
		if err != nil {
			return nil, err
		}
		replies = append(replies, reply)
	}
	return replies, nil
}

// Change implements [World].
func (s *System) Change(address, subcommand string, index int) error {
	_, err := s.send(address, []any{"ECLUSTER", subcommand, index})
	return err
}

// Events implements [World].
func (s *System) Events(address string, partitions int) (events int64, _ error) {
	var commands [][]any
	for p := range partitions {
		commands = append(commands, []any{"EPSEQ", p})
	}
	replies, err := s.send(address, commands...)
	for _, last := range replies {
		if !last.IsNull() {
			events += last.Int + 1
		}
	}
	return events, err
}

// Lacks implements [World]. An error proves nothing, and must not hold up the restore of a corrupt store.
func (s *System) Lacks(address, id string) bool {
	replies, err := s.send(address, []any{"EGET", id})
	return err == nil && replies[0].IsNull()
}

// State implements [World].
func (s *System) State(address string) (State, error) {
	replies, err := s.send(address, []any{"ECLUSTER", "STATE"})
	if err != nil {
		return State{}, err
	}
	reply := replies[0]
	archive, hasArchive := reply.Get("backup")
	state := State{
		Self:         int(health.NumberIn(reply, "node")),
		Factor:       int(health.NumberIn(reply, "factor")),
		IsSettled:    health.IsWhole(reply) && health.IsRecent(reply),
		Verdict:      health.Judge(reply, nil).String(),
		Lacking:      health.BucketsLackingReplicas(reply),
		HasArchive:   hasArchive,
		Archive:      health.TextIn(archive, "location"),
		ArchiveWorks: hasArchive && !health.ArchiveFails(reply),
		ArchiveAge:   time.Duration(health.NumberIn(archive, "age_ms")) * time.Millisecond,
	}
	if !state.IsSettled && health.IsWhole(reply) {
		state.Verdict = "replicas are moving or catching up"
	}
	for _, text := range health.ListIn(reply, "waiting") {
		state.Blocked = append(state.Blocked, text.Text())
	}
	for _, n := range health.ListIn(reply, "nodes") {
		state.Members = append(state.Members, Member{
			Index: int(health.NumberIn(n, "node")), ID: health.TextIn(n, "node_id"),
			Host: health.HostOf(health.TextIn(n, "address")), Release: health.TextIn(n, "version"),
			IsUp: health.HasText(n, "state", "up"), IsActive: health.HasText(n, "role", "active"),
		})
	}
	return state, nil
}
