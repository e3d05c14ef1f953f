package router

import "sierradb/core/actor"

// The kinds of event between a router and the actors of package node. Their numbers are part of the simulator's trace
// hashes, and package node uses those in between.
const (
	ClusterRequest actor.Kind = 65 // to the reporter; Body is a *ClusterSurvey
	ClusterReply   actor.Kind = 66 // the same *ClusterSurvey, filled in
	ClientsRequest actor.Kind = 68 // to the reporter; Body is an *event.Query about clients
	ClientsReply   actor.Kind = 69 // the same query, answered
	MemoryRequest  actor.Kind = 71 // to the memory budget; Body is a *MemorySurvey, which returns under the same kind

	AdmitRequest actor.Kind = 76 // to the memory budget: a subscription needs Token bytes, or so many more
	AdmitReply   actor.Kind = 77 // with the Body of the request, and with Err if the subscription is refused
	AdmitEnded   actor.Kind = 78 // to the memory budget: a subscription of Token bytes has ended

	checkRequest actor.Kind = 79 // to the Checker; Body is a *sharedCheck, which returns under the same kind

	AllowanceRequest actor.Kind = 82 // to the memory budget; Body is an *allowance.Request, which returns likewise
	AllowanceEnded   actor.Kind = 83 // to the memory budget
)
