package feed

import (
	"container/heap"

	"sierradb/core/event"
)

// A watch is a source whose next event a subscriber waits for. The watch fires once, at the commit that brings the
// event, and is then removed. So a commit costs nothing for subscribers that are behind, or that wait for other
// sources.
type watch struct {
	next       uint64 // version or sequence of the awaited event
	subscriber *Subscriber
	source     int32 // index in the subscriber's sources
}

// watchList holds the watches of one source, as a heap: the watch with the lowest next is first.
type watchList struct {
	source event.Source
	heap   []watch
	gone   int  // how many watches in heap have a subscriber that is gone
	marked bool // the list is in watches.marked
}

func (l *watchList) Len() int           { return len(l.heap) }
func (l *watchList) Less(i, j int) bool { return l.heap[i].next < l.heap[j].next }
func (l *watchList) Swap(i, j int)      { l.heap[i], l.heap[j] = l.heap[j], l.heap[i] }

// Push and Pop complete heap.Interface. Nobody calls them: add and pop do the same
// without an allocation.
func (l *watchList) Push(any) { panic("feed: watchList.Push is not used") }
func (l *watchList) Pop() any { panic("feed: watchList.Pop is not used") }

func (l *watchList) add(w watch) {
	l.heap = append(l.heap, w)
	heap.Fix(l, len(l.heap)-1)
}

// pop takes the first watch.
func (l *watchList) pop() watch {
	w, last := l.heap[0], len(l.heap)-1
	l.heap[0] = l.heap[last]
	l.heap[last] = watch{}
	l.heap = l.heap[:last]
	if last > 1 {
		heap.Fix(l, 0)
	}
	return w
}

// remove notes that the subscriber of one watch is gone. Such watches are dropped
// together, once they are half of the list.
func (l *watchList) remove() {
	l.gone++
	if 2*l.gone < len(l.heap) {
		return
	}
	kept := l.heap[:0]
	for _, w := range l.heap {
		if !w.subscriber.gone {
			kept = append(kept, w)
		}
	}
	clear(l.heap[len(kept):])
	l.heap, l.gone = kept, 0
	heap.Init(l)
}

// watches has all watches of a bucket. A source has a list if it is watched. A list may be empty only while it is
// marked.
type watches struct {
	partitions map[event.PartitionID]*watchList
	streams    map[event.StreamKey]*watchList
	free       []*watchList // for reuse
	live       int          // how many watches have a subscriber that is not gone
	marked     []*watchList // lists that an applied entry may fire, or that may be empty
}

func (w *watches) init() {
	w.partitions = make(map[event.PartitionID]*watchList)
	w.streams = make(map[event.StreamKey]*watchList)
}

// find returns the list of a source, nil if nobody watches it.
func (w *watches) find(src event.Source) *watchList {
	if src.Stream == nil {
		return w.partitions[src.Partition]
	}
	return w.streams[*src.Stream]
}

// add watches a source of a subscriber.
func (w *watches) add(sub *Subscriber, source int32) {
	s := &sub.sources[source]
	l := w.find(s.source())
	if l == nil {
		l = w.newList(s.source())
	}
	s.watched = true
	l.add(watch{next: s.next, subscriber: sub, source: source})
	w.live++
}

func (w *watches) newList(src event.Source) *watchList {
	l := new(watchList)
	if n := len(w.free); n > 0 {
		l, w.free = w.free[n-1], w.free[:n-1]
	}
	l.source = src
	if src.Stream == nil {
		w.partitions[src.Partition] = l
	} else {
		w.streams[*src.Stream] = l
	}
	return l
}

// fire takes the first watch of a list, if it waits for an event below next.
func (w *watches) fire(l *watchList, next uint64) (watch, bool) {
	for len(l.heap) > 0 && l.heap[0].next < next {
		first := l.pop()
		if first.subscriber.gone {
			l.gone--
			continue
		}
		w.live--
		first.subscriber.sources[first.source].watched = false
		return first, true
	}
	return watch{}, false
}

// remove drops the watch of a source whose subscriber is gone.
func (w *watches) remove(s *subscribedSource) {
	w.live--
	l := w.find(s.source())
	l.remove()
	w.mark(l)
}

// mark remembers a list until dropEmpty.
func (w *watches) mark(l *watchList) {
	if l != nil && !l.marked {
		l.marked = true
		w.marked = append(w.marked, l)
	}
}

// listsFree is how many empty lists, of at most watchesFree watches, are kept.
const listsFree, watchesFree = 1024, 16

// dropEmpty drops the marked lists that are empty, and unmarks the others.
func (w *watches) dropEmpty() {
	for _, l := range w.marked {
		l.marked = false
		if len(l.heap) > 0 {
			continue
		}
		if l.source.Stream == nil {
			delete(w.partitions, l.source.Partition)
		} else {
			delete(w.streams, *l.source.Stream)
		}
		l.source = event.Source{}
		if len(w.free) < listsFree && cap(l.heap) <= watchesFree {
			w.free = append(w.free, l)
		}
	}
	clear(w.marked)
	w.marked = w.marked[:0]
}
