package coordinator

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/node/replica"
)

// Before a planned hand-over, the replica asks for the progress of all groups. From then on, the tables leave new asks
// in their queues, so that they confirm nothing which the next leader would not find stored. The surveys show how the
// hand-over ends: with another leader, to which the asks are then routed, or with this one, which then carries them
// out.

// handOver is what a coordinator knows about a planned hand-over of its bucket.
type handOver struct {
	isPending bool   // the tables carry out no asks
	saveToken uint64 // of the replica.SaveProgress that has no answer yet; 0: none
}

// prepareHandOver takes a replica.SaveProgress.
func (c *Coordinator) prepareHandOver(token uint64) {
	c.handOver = handOver{isPending: true, saveToken: token}
	c.activateTables()
}

// noteHandOver takes from a survey whether a planned hand-over is pending.
func (c *Coordinator) noteHandOver(isPending bool) {
	if isPending {
		c.handOver.isPending = true
	} else if c.handOver.isPending {
		c.handOver = handOver{}
		c.activateTables()
	}
}

func (c *Coordinator) activateTables() {
	for _, t := range c.tables {
		t.activate()
	}
}

// answerHandOver lets the replica hand over once no table has anything to save.
func (c *Coordinator) answerHandOver(env *actor.Env) {
	if c.handOver.saveToken == 0 || slices.ContainsFunc(c.tables, (*table).delaysHandOver) {
		return
	}
	env.Tell(replica.ID(c.opts.Bucket), actor.Event{Kind: replica.SaveProgress, Token: c.handOver.saveToken})
	c.handOver.saveToken = 0
}

// delaysHandOver reports whether the table has unsaved changes, or has begun an ask that may still change the group.
func (t *table) delaysHandOver() bool { return t.isUnsaved() || len(t.awaitingGateway) > 0 }
