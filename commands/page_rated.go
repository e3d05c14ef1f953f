package commands

import (
	"sierradb/core/event"
	"sierradb/internal/base/load"
)

// ratedPage ends a page after one second of its user's rate, since all further requests of that user wait for the
// page's work. Only EPREAD has it: the callers of other scans may take a short page for the whole.
type ratedPage struct {
	page  *Page
	meter *load.Meter
	until uint64 // in the meter's ReadWork; 0 before the first event
}

var _ load.RatedSink = (*ratedPage)(nil)

// HasUsedRate implements [load.RatedSink].
func (p *ratedPage) HasUsedRate() bool {
	if p.until == 0 {
		p.until = p.meter.ReadWork() + uint64(p.meter.Rate())
	}
	return p.meter.Rate() > 0 && p.meter.ReadWork() >= p.until
}

// Event implements [event.Sink].
func (p *ratedPage) Event(ev *event.Event) bool {
	if p.HasUsedRate() && p.page.events > 0 {
		return false
	}
	return p.page.Event(ev)
}
