package client

import "cmp"

// Prefix returns [All] or [Partitions] with only the streams whose ids begin with prefix. The node passes over the
// other events, and positions move on behind them. So they go with the same Prefix and Events only,
// unless [Refilter] has converted them.
func (s Selection) Prefix(prefix string) Selection {
	if s.prefix != "" && s.prefix != prefix {
		s.mistake = "a second call of Prefix replaces the first; for several prefixes, use a Query"
	}
	s.mistake = cmp.Or(s.mistake, mistakeInPrefixes(prefix), mistakeInPartitions(s.partitions, prefix))
	s.prefix = prefix
	return s.narrowed()
}

// Events is [Selection.Prefix] for the events that have one of some names. A selection may have both; a second
// call of either replaces the first, which a strict client refuses.
func (s Selection) Events(names ...string) Selection {
	if s.events != "" {
		s.mistake = "a second call of Events replaces the first; give all names in one call"
	}
	s.mistake = cmp.Or(s.mistake, mistakeInNames(names))
	var err error
	if s.events, err = nameList(names); err != nil {
		s.err = err
	}
	return s.narrowed()
}

// Query is [Selection.Prefix] for the events that match a query. It takes the place of Prefix and Events.
func (s Selection) Query(q Query) Selection {
	if len(s.query) > 0 {
		s.mistake = "a second call of Query replaces the first; put all prefixes and items into one query"
	}
	s.mistake = cmp.Or(s.mistake, q.mistake(), mistakeInPartitions(s.partitions, q.Prefixes...))
	s.missing = q.missingValue()
	var err error
	if s.query, err = q.words(); err != nil {
		s.err = err
	}
	return s.narrowed()
}

func (s Selection) narrowed() Selection {
	if len(s.query) > 0 && (s.prefix != "" || s.events != "") {
		s.err = &Error{Code: "INVALIDARG", Text: "a Query goes with neither Prefix nor Events: put them into the query"}
	}
	if len(s.streams) > 0 {
		s.err = &Error{Code: "INVALIDARG", Text: "Prefix, Events and Query go with All and Partitions, not with streams"}
	}
	return s
}

// OnPassed has [Client.Follow] call store when the position has moved without an event, since a filter has
// passed over some, or they were trimmed. That happens between two turns of the loop, which an error of store ends. Who
// stores these positions too need not pass over the same events after a restart.
func (s Selection) OnPassed(store func(position string) error) Selection {
	s.onPassed = store
	return s
}

func (s *Selection) hasFilter() bool { return s.prefix != "" || s.events != "" || len(s.query) > 0 }

// filter adds the filter to a command.
func (s *Selection) filter(cmd *command) *command {
	if s.prefix != "" {
		cmd.word("PREFIX").word(s.prefix)
	}
	if s.events != "" {
		cmd.word("EVENTS").word(s.events)
	}
	return cmd.words(s.query)
}

// passed tells the loop of a position without an event.
func (s *Selection) passed(position string) error {
	if s.onPassed == nil {
		return nil
	}
	return s.onPassed(position)
}
