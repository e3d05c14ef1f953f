// Package archivetest has an object store in memory, for tests.
package archivetest

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"sierradb/core/actor"
	"sierradb/internal/recovery/archive"
	"sierradb/vfs"
)

// Memory is an [archive.Store] that answers at once. The zero Memory is empty.
type Memory struct {
	mu      sync.Mutex
	objects map[string][]byte
}

// Put implements [archive.Store].
func (m *Memory) Put(name string, data []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.objects == nil {
		m.objects = make(map[string][]byte)
	}
	m.objects[name] = bytes.Clone(data)
	return nil
}

// Get implements [archive.Store].
func (m *Memory) Get(name string) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	data, exists := m.objects[name]
	if !exists {
		return nil, fmt.Errorf("get %s: %w", name, vfs.ErrNotExist)
	}
	return bytes.Clone(data), nil
}

// List implements [archive.Store].
func (m *Memory) List(dir string) (names []string, err error) {
	for _, name := range m.Names() {
		if rest, isBelow := strings.CutPrefix(name, dir); isBelow {
			names = append(names, strings.SplitAfter(rest, "/")[0])
		}
	}
	return slices.Compact(names), nil
}

// Delete implements [archive.Store].
func (m *Memory) Delete(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.objects, name)
	return nil
}

// Within implements [archive.Store].
func (m *Memory) Within(actor.Instant) archive.Store { return m }

// Names returns the names of all objects, in ascending order.
func (m *Memory) Names() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.objects))
}
