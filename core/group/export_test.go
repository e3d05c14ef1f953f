package group

import (
	"runtime"
	"weak"
)

// Streams returns how many streams the group has in memory.
func (g *Group) Streams() int { return len(g.all) }

// Watch returns a function that counts those of the present events and streams which the group has dropped, but which
// still take memory.
func (g *Group) Watch() (retained func() int) {
	var events []weak.Pointer[openEvent]
	var streams []weak.Pointer[stream]
	for _, s := range g.all {
		streams = append(streams, weak.Make(s))
		for _, e := range s.events {
			events = append(events, weak.Make(e))
		}
	}
	return func() (count int) {
		runtime.GC()
		for _, p := range events {
			if e := p.Value(); e != nil && g.open[e.Ref] != e {
				count++
			}
		}
		for _, p := range streams {
			if s := p.Value(); s != nil && g.streams[s.key] != s {
				count++
			}
		}
		return count
	}
}

// Refills returns how many refills the group has queued.
func (g *Group) Refills() int { return len(g.toRefill) }
