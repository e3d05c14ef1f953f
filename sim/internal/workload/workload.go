package workload

import "sierradb/sim/internal/world"

// Traffic returns the traffic of all built-in commands.
func Traffic() *world.Traffic {
	return &world.Traffic{
		Workloads: []*world.Workload{
			eappendWork, emappendWork, egetWork, escanWork, esverWork, epscanWork, epseqWork,
			helloWork, pingWork, infoWork, commandWork, clientWork, selectWork, authWork, echoWork,
			quitWork, resetWork, timeWork, readonlyWork, readwriteWork,
			multiWork, execWork, discardWork, watchWork, unwatchWork,
			esubWork, epsubWork, eackWork, eunsubWork, ereadWork, epreadWork, eclusterWork, estreamsWork, clusterWork,
			etrimWork, eeraseWork, ekeepWork, edeletedWork, etappendWork, etickWork, slowlogWork,
		},
		AfterMulti:         []*world.Workload{afterMulti, execMulti, discardMulti},
		InDialogues:        []*world.Workload{refusedGroupWork},
		Request:            drawRequest,
		BesideEvents:       requestBesideEvents,
		Dialogue:           newDialogue,
		FirstSubscriptions: firstSubscriptions,
	}
}

// drawRequest draws a client's next request: a malformed one, the next of a series of appends, or a command that is
// chosen by the weights of the run.
func drawRequest(g *world.Gen) *world.Request {
	if n := g.Knobs.MalformedOneIn; n > 0 && g.Chance(1, n) {
		return drawMalformed(g)
	}
	if g.AppendsFirst == 0 && g.Chance(1, 40) {
		g.AppendsFirst = g.Range(2, 2+g.Knobs.Depth)
	}
	if g.AppendsFirst > 0 {
		g.AppendsFirst--
		return world.Choose(g.Rand, eappendWork, eappendWork, emappendWork).Gen(g)
	}
	total := 0
	for _, n := range g.Knobs.Weights {
		total += n
	}
	at := g.Intn(total)
	for i, n := range g.Knobs.Weights {
		at -= n
		if at < 0 {
			if req := g.World.Traffic.Workloads[i].Gen(g); req != nil {
				return req
			}
			return g.WorkloadOf("PING").Gen(g)
		}
	}
	panic("sim: weights don't add up")
}

// drawMalformed makes a request that the node must refuse.
func drawMalformed(g *world.Gen) *world.Request {
	if g.Chance(1, 8) {
		return g.NotARequest()
	}
	wl := world.Choose(g.Rand, g.World.Traffic.Workloads...)
	if wl.Bad == nil {
		return g.WorkloadOf("PING").Gen(g)
	}
	return &world.Request{Workload: wl, Args: wl.Bad(g), Bad: true}
}

// argvNull makes arguments, the last of which is null.
func argvNull(words ...string) [][]byte { return append(world.Argv(words...), nil) }

// requestBesideEvents draws a request for a RESP2 connection with a subscription. The node refuses most commands there,
// because a pushed event could be mistaken for their reply. The subscription may have ended meanwhile, so none of the
// commands that are usually refused changes the state of the connection.
func requestBesideEvents(g *world.Gen) *world.Request {
	switch g.Intn(6) {
	case 0, 1:
		return resetWork.Gen(g)
	case 2:
		return world.Choose(g.Rand, pingWork, eunsubWork).Gen(g)
	}
	return world.Choose(g.Rand, eappendWork, emappendWork, escanWork, egetWork, esverWork, epseqWork, echoWork, timeWork,
		execWork, unwatchWork, clusterWork).Gen(g)
}
