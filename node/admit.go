package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/google/uuid"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/status"
	"sierradb/node/formation"
	"sierradb/vfs"
)

// Knock puts the question of a new node to a node of the cluster that it wants to join, which answers with Self.Admit.
type Knock func(ctx context.Context, id uuid.UUID, question []byte) (answer []byte, err error)

// Join makes a new node of a cluster in dir, which must have no database, and returns the index that the cluster has
// given it. Open then starts it, without Options.Node and Options.Nodes. Join tries until the cluster answers, or ctx
// ends. Counts of o that are 0 are taken from the cluster.
func Join(ctx context.Context, dir string, o Options, knock Knock) (index int, err error) {
	if o.Existing {
		return 0, openError(dir, core.ErrNoDatabase)
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	disk, err := vfs.OpenOS(dir) // before an index is used up
	if err != nil {
		return 0, openError(dir, err)
	}
	random, err := newSeed()
	if err != nil {
		return 0, err
	}
	id := uuid.New()
	question := formation.Knock(id,
		formation.Settings{Buckets: o.Buckets, Partitions: o.Partitions, SegmentSize: o.SegmentSize})
	var w formation.Welcome
	for said := ""; ; {
		var answer []byte
		if answer, err = knock(ctx, id, question); err == nil {
			w, index, err = formation.Answered(answer, id, random)
		}
		if err == nil {
			break
		}
		if errors.Is(err, event.ErrInvalid) {
			return 0, openError(dir, err)
		}
		if ctx.Err() == nil && err.Error() != said {
			said = err.Error()
			o.Logger.Warn("waiting to join the cluster", "reason", said)
		}
		select {
		case <-ctx.Done():
			return 0, fmt.Errorf("the cluster has not answered yet: %w", ctx.Err())
		case <-time.After(knockEvery):
		}
	}
	store, err := core.Open(disk, core.Options{
		Buckets: w.Settings.Buckets, Partitions: w.Settings.Partitions, SegmentSize: w.Settings.SegmentSize, Rand: random,
		Owner: lockOwner(), Node: index, Founding: w.Founding, RaftID: w.RaftID, Map: w.Map, ID: id,
	})
	if err != nil {
		return 0, openError(dir, err)
	}
	return index, store.Close()
}

// knockEvery is the pause before a node asks again.
const knockEvery = 500 * time.Millisecond

// admit answers a node that knocks.
func (db *DB) admit(ctx context.Context, knock []byte) []byte {
	select {
	case <-db.opened:
	case <-ctx.Done():
		return nil
	}
	s := db.node.store
	own := formation.Settings{Buckets: s.Buckets(), Partitions: s.Partitions(), SegmentSize: s.SegmentSize()}
	founding := s.Founding()
	survey := &event.Query{Selection: event.Selection{Kind: event.SurveyCluster}, Status: new(status.Survey)}
	if db.ask(ctx, survey) != nil {
		return nil // the node knocks again
	}
	founding.Format = max(founding.Format, status.SurveyOf(survey).Cluster.Format())
	return formation.Answer(knock, founding, own, func(c *placement.Change) (*placement.Map, error) {
		return db.changeMembership(ctx, c)
	})
}
