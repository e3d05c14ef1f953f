//go:build !noqueued

package main

import (
	"sierradb/client"

	"github.com/jackc/pgx/v5"
)

// A client that lacks Queued is built without this file.
func init() {
	workloads["model-queued"] = func(s *sierra, r request) {
		s.catchUp(r, client.Queued(projectionOf(r.Prefix, func(q *client.Queue[pgx.Tx], e client.Typed[order]) error {
			q.Queue(upsert, e.Stream, e.Data.Cents)
			return nil
		})))
	}
}
