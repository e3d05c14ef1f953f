package placement

import "sync/atomic"

// Current is the newest map of a node. One actor sets it; it is safe for concurrent use.
type Current struct{ m atomic.Pointer[Map] }

// Get returns the map, nil while the cluster has none.
func (c *Current) Get() *Map { return c.m.Load() }

// Set replaces the map.
func (c *Current) Set(m *Map) { c.m.Store(m) }
