package evaluation

import (
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// admitDueTimes refuses an event that a retention policy would delete before it is due.
func (e *Evaluator) admitDueTimes(env *actor.Env, t *event.Transaction) error {
	for i := range t.Events {
		ev := &t.Events[i]
		if ev.Due == 0 {
			continue
		}
		wait := ev.Due - e.batchTime(env).Latest
		for _, rule := range e.log.Rules() {
			if rule.MaxAge > 0 && wait >= rule.MaxAge && rule.AppliesTo(ev.Stream) {
				env.Hooks.Sometimes("replica: due time beyond the retention")
				return fmt.Errorf("%w: a retention policy would delete the event before it is due; it is due in %d ms, and "+
					"the policy is %s: append it to another stream, or raise MAXAGE", event.ErrInvalid, wait, rule.Words())
			}
		}
	}
	return nil
}
