package sim

import (
	"strings"

	"sierradb/commands"
	"sierradb/sim/coverage"
)

// builtin are the commands of a node. The set never changes.
var builtin = commands.Builtin()

// checkDeclared counts an error under its command and code, and demands that
// the command declares it.
func (w *World) checkDeclared(req *Request, code string) *Violation {
	if len(req.Args) == 0 {
		return nil
	}
	m, known := builtin.Lookup(req.Args[0])
	if !known || req.errorBegins("ERR "+strings.ToUpper(m.Spec.Name)+" was not run: ") {
		return nil // any command may get this after MULTI, or beside a subscription
	}
	if req.calledBack(code) {
		return nil
	}
	w.counters.Add(coverage.Answer(m.Spec.Name, code), 1)
	for _, declared := range m.Spec.Errors {
		if string(declared) == code {
			return nil
		}
	}
	return violated("replies", "%s is answered %s, a code that %s does not declare",
		req, shorten(req.Reply.String()), m.Spec.Name)
}
