package commands

import (
	"fmt"
	"strings"

	"sierradb/core/event"
)

var moveOptions = Keywords{"FROM", "REFILTER", "AGAIN", "DISCARD", "DRYRUN"}

// moveFlags are the options of EGROUP MOVE that take no value.
var moveFlags = Keywords{"REFILTER", "DISCARD", "DRYRUN"}

// parseMove reads the options of EGROUP MOVE.
func (c *egroup) parseMove(a *Args) {
	m := &c.req.Move
	for a.Option(moveOptions) {
		switch a.Keyword {
		case "FROM":
			c.parseStart(a)
			if c.from.since > 0 && c.from.since < event.PauseEndMin {
				a.Fail(Errorf(InvalidArg, "FROM TIME takes milliseconds since 1970, got %d, which is before 1973: multiply "+
					"seconds by 1000, or use FROM 0", c.from.since))
			}
		case "REFILTER":
			c.from.refilter = true
		case "AGAIN":
			m.Run = a.runName()
		case "DISCARD":
			m.Discard = true
		case "DRYRUN":
			m.DryRun = true
		}
	}
	if !a.More() { // otherwise the error names the unexpected word
		c.from.requireFrom(a, "position")
	}
}

// runName reads the value of AGAIN. It refuses a flag, because AGAIN DRYRUN would otherwise repeat the jobs for real,
// in a run with that name.
func (a *Args) runName() string {
	if flag := a.Word(moveFlags); flag != "" {
		a.badUsage("missing run after AGAIN: %s is an option, so put a name such as fix-1 before it", flag)
		return ""
	}
	return strings.Clone(a.checked("run", event.CheckRunName))
}

// describeMove says for the node's log how a group was moved.
func (c *egroup) describeMove(g *event.Group) string {
	text := fmt.Sprintf("move %d, FROM ", g.Move.Number)
	switch {
	case c.from.latest:
		text += "LATEST"
	case c.from.since > 0:
		text += fmt.Sprint("TIME ", c.from.since)
	case c.from.position != nil:
		text += "a position"
	default:
		text += "0"
	}
	if g.Move.Again {
		text += fmt.Sprintf(" AGAIN %q", g.Move.Run)
	}
	if g.Move.Discards {
		text += " DISCARD"
	}
	return text
}

func (c *Call) movePreview(p *event.MovePreview) {
	c.Map(4)
	c.count("repeated", p.Repeated)
	c.count("skipped", p.Skipped)
	c.count("parked", p.Parked)
	c.Simple("more")
	c.Bool(p.More)
}
