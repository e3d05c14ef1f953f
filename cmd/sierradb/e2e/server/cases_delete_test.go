package server

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
)

// runDeletion does a step of the shared cases that deletes events or asks about deletions.
func (s *caseStep) runDeletion(t *testing.T, db *client.Client) (any, error) {
	ctx := t.Context()
	key, _ := uuid.Parse(s.Key)
	switch s.Do {
	case "first_version":
		page, err := db.StreamPage(ctx, string(*s.Stream), client.ScanOptions{PartitionKey: key, Limit: 1})
		return page.FirstVersion, err
	case "erase_snapshots":
		trimmed, err := db.EraseSnapshots(ctx, client.StreamID{ID: string(*s.Stream), PartitionKey: key})
		s.kept[s.Keep] = trimmed.Position
		return trimmed.Count, err
	case "forget":
		proof, err := db.Forget(ctx, client.StreamID{ID: string(*s.Stream), PartitionKey: key})
		return proof.Done, err
	case "begin_forget":
		position, err := db.BeginForget(ctx, client.StreamID{ID: string(*s.Stream), PartitionKey: key})
		s.kept[s.Keep] = position
		return nil, err
	case "await_forgotten":
		var err error
		e2e.Eventually(t, "the stream is forgotten", func() (isProved bool) {
			isProved, err = db.IsForgotten(ctx, s.kept[s.After])
			return isProved || err != nil
		})
		return nil, err
	case "trim":
		trim, trimBefore, limit := db.KeepLast, db.TrimBefore, uint64(s.count())
		if s.Erase {
			trim, trimBefore = db.KeepLastAndErase, db.TrimBeforeAndErase
		}
		if s.From != nil {
			trim, limit = trimBefore, uint64(*s.From)
		}
		trimmed, err := trim(ctx, client.StreamID{ID: string(*s.Stream), PartitionKey: key}, limit)
		s.kept[s.Keep] = trimmed.Position
		return trimmed.Count, err
	case "erase":
		erased, err := db.Erase(ctx, s.ID)
		s.kept[s.Keep] = erased.Position
		return erased.Version, err
	case "purge_erased":
		deletion, err := db.PurgeErased(ctx, s.position(t, s.After))
		return []bool{deletion.ErasedDone, deletion.ErasedReason != "", deletion.BackupVersions}, err
	case "verify_erased":
		code, _, _ := e2e.RunTool(t, "verify", "--dir", s.nodes[0].Dir, "--erased", s.position(t, s.After))
		return code == 0, nil
	case "deleted":
		deletion, err := db.Deleted(ctx, s.position(t, s.After), false)
		return deletion.Done, err
	}
	ctx, cancel := context.WithTimeout(ctx, e2e.Patience)
	defer cancel()
	deletion, err := db.AwaitDeleted(ctx, s.position(t, s.After), client.AwaitOptions{})
	if err == nil && !deletion.Done {
		err = errors.New("the deletion is not done")
	}
	return nil, err
}

// runRetention does a step of the shared cases that is about retention policies.
func (s *caseStep) runRetention(t *testing.T, db *client.Client) (any, error) {
	ctx := t.Context()
	policy := client.Policy{Prefix: s.Prefix, MaxAge: time.Duration(s.MaxAge) * time.Millisecond,
		MaxLength: s.MaxLength, Force: s.Force}
	if s.Stream != nil {
		policy.Stream = string(*s.Stream)
	}
	switch s.Do {
	case "retain":
		return nil, db.SetPolicy(ctx, policy)
	case "dry_run":
		effect, err := db.DryRun(ctx, policy)
		return []uint64{effect.Streams, effect.Events}, err
	}
	lines := []string{}
	policies, err := db.Policies(ctx)
	for _, p := range policies {
		streams := "prefix:" + p.Prefix
		if p.Stream != "" {
			streams = "stream:" + p.Stream
		}
		overruledBy := strings.Join(p.OverruledBy, ",")
		lines = append(lines, fmt.Sprintf("%s/%d/%d/%s", streams, p.MaxAge.Milliseconds(), p.MaxLength, overruledBy))
	}
	return lines, err
}
