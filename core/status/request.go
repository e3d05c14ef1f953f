// Package status describes the state of a node and of its cluster: buckets, leaders, clients, readers, memory and the
// archive. It also has the requests by which an [event.Query] asks for that state, or changes it. It does no input or
// output.
package status

import (
	"sierradb/core/event"
	"sierradb/core/placement"
)

// Survey is the request of the kinds SurveyBuckets, SurveyCluster and AcceptLoss, and its result.
type Survey struct {
	// Prompt lets SurveyCluster take the last known state of a bucket that is slow to answer: see [BucketState.Age].
	Prompt bool

	Buckets []BucketState // a state for each bucket
	Memory  MemoryState
	Cluster *Cluster // nil for SurveyBuckets
}

// Fits implements [event.StatusRequest].
func (*Survey) Fits(kind event.QueryKind) bool {
	return kind == event.SurveyBuckets || kind == event.SurveyCluster || kind == event.AcceptLoss
}

// SurveyOf returns the request of a query whose kind takes a [Survey].
func SurveyOf(q *event.Query) *Survey { return q.Status.(*Survey) }

// ClientsRequest is the request of the kinds ListClients and KillClients, and its result. The result is read-only.
type ClientsRequest struct {
	Kill *ClientFilter // for KillClients
	// AllNodes lets ListClients return the Readers of the cluster, instead of the connections of this node.
	AllNodes bool

	Clients []Client // by ID
	// Reconnecting has, for ListClients, the last closed connection of each consumer that keeps coming back to the same
	// position.
	Reconnecting []Client
	Readers      *Readers // with AllNodes
}

// Fits implements [event.StatusRequest].
func (*ClientsRequest) Fits(kind event.QueryKind) bool {
	return kind == event.ListClients || kind == event.KillClients
}

// ClientsOf returns the request of a query whose kind takes a [ClientsRequest].
func ClientsOf(q *event.Query) *ClientsRequest { return q.Status.(*ClientsRequest) }

// ChangeRequest is the request of the kind ChangeCluster, and its result.
type ChangeRequest struct {
	Change *placement.Change

	Map       *placement.Map // a map that contains the change
	Recovered []Recovery     // the buckets that had lost their majority
}

// Fits implements [event.StatusRequest].
func (*ChangeRequest) Fits(kind event.QueryKind) bool { return kind == event.ChangeCluster }

// ChangeOf returns the request of a query of the kind ChangeCluster.
func ChangeOf(q *event.Query) *ChangeRequest { return q.Status.(*ChangeRequest) }
