package guard

// A Watch is told when a session runs the code of a module, which may hang. The actor.ReadTurn of a real node is one.
type Watch interface {
	// EnterModule precedes that code. isReading says that it gets an event, in the middle of a read. Calls may nest.
	EnterModule(command string, isReading bool)
	// LeaveModule follows it.
	LeaveModule()
}

// Hang is the fact that the code of a module has not returned for seconds.
type Hang struct{ Command string }
