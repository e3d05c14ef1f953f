package world

import (
	"bytes"
	"strconv"
	"strings"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/internal/model"
)

// The simulator has its own parser of ESUB and EPSUB, written from docs/reference/commands.md, so
// that a mistake in the node's parser shows.

// SubscriptionOf parses a request for a subscription. It returns nil for one that is
// malformed.
func SubscriptionOf(args [][]byte, partitions int) *Subscription {
	sub := &Subscription{}
	words := args[1:]
	n := 0 // words of the selector
	if strings.EqualFold(string(args[0]), "ESUB") {
		n = sub.selectStreams(words, partitions)
	} else if len(words) > 0 {
		n = sub.SelectPartitions(string(words[0]), partitions)
	}
	if n == 0 || !sub.readOptions(words[n:]) {
		return nil
	}
	sub.selectorWords = n + 1
	for _, s := range sub.Sources {
		s.from, s.filter = s.next, sub.filter
	}
	sub.cursorIsPosition = sub.cursorIsPosition && sub.filter == nil
	return sub
}

// IsOption says whether a word is a keyword, in upper or lower case.
func IsOption(word []byte, name string) bool { return strings.EqualFold(string(word), name) }

// selectStreams parses the streams of ESUB and returns how many words they take.
func (sub *Subscription) selectStreams(words [][]byte, partitions int) int {
	at, written := 0, 0
	for at < len(words) && (at == 0 || !IsOption(words[at], "FROM") && !IsOption(words[at], "WINDOW")) {
		name := event.StreamKey{Key: model.HomeOf(string(words[at])), ID: string(words[at])}
		if len(words[at]) == 0 {
			return 0
		}
		at++
		if at < len(words) && IsOption(words[at], "PARTITION_KEY") {
			if at+1 == len(words) {
				return 0
			}
			name.Key = KeyIn(string(words[at+1]))
			at += 2
		}
		written++
		p := route.PartitionOf(name.Key, partitions)
		if sub.source(uint64(p), name) == nil {
			sub.Sources = append(sub.Sources, &source{name: name.ID, Partition: p, stream: name})
		}
	}
	sub.cursorIsPosition = written == 1
	return at
}

// SelectPartitions parses the selector of EPSUB. It returns the number of words that it
// takes: 1, or 0 when it is malformed.
func (sub *Subscription) SelectPartitions(selector string, partitions int) int {
	add := func(p int) {
		for _, s := range sub.Sources {
			if int(s.Partition) == p {
				return
			}
		}
		sub.Sources = append(sub.Sources, &source{
			name: strconv.Itoa(p), Partition: event.PartitionID(p), wholePartition: true,
		})
	}
	if selector == "*" {
		for p := range partitions {
			add(p)
		}
		return 1
	}
	items := strings.Split(selector, ",")
	sub.cursorIsPosition = len(items) == 1
	for _, item := range items {
		item = strings.TrimSpace(item)
		if key := KeyIn(item); len(item) >= 32 || strings.HasPrefix(item, "{") {
			add(int(route.PartitionOf(key, partitions)))
			continue
		}
		a, b, ranged := strings.Cut(item, "-")
		lo, err := strconv.Atoi(a)
		hi, err2 := lo, error(nil)
		if ranged {
			hi, err2 = strconv.Atoi(b)
			sub.cursorIsPosition = false
		}
		if err != nil || err2 != nil || lo < 0 || hi < lo || hi >= partitions {
			return 0
		}
		for p := lo; p <= hi; p++ {
			add(p)
		}
	}
	return 1
}

// readOptions parses FROM, WINDOW and a filter, in any order.
func (sub *Subscription) readOptions(words [][]byte) bool {
	from := false
	window := false
	atEdge := true
	for len(words) > 0 {
		switch {
		case IsOption(words[0], "OR") && sub.filter != nil:
			sub.filter, _ = FilterWith(sub.filter, words[0], nil)
			words = words[1:]
		case isFilterOption(words[0]) && len(words) > 1 && sub.Sources[0].wholePartition:
			sub.filter, _ = FilterWith(sub.filter, words[0], words[1])
			words = words[2:]
		case IsOption(words[0], "WINDOW") && len(words) > 1 && !window:
			n, err := strconv.ParseUint(string(words[1]), 10, 64)
			if err != nil || n == 0 {
				return false
			}
			window = true
			sub.window = n
			words = words[2:]
		case IsOption(words[0], "FROM") && len(words) > 1 && !from:
			from, atEdge = true, string(words[1]) == "0" || IsOption(words[1], "LATEST")
			n := sub.readFrom(words[1:])
			if n == 0 {
				return false
			}
			words = words[1+n:]
		default:
			return false
		}
	}
	if !from {
		sub.fromLatest()
	}
	sub.ownPosition = sub.since != 0 || sub.filter != nil && atEdge
	return true
}

func isFilterOption(word []byte) bool {
	return IsOption(word, "PREFIX") || IsOption(word, "EVENTS") || IsOption(word, "TAG")
}

func (sub *Subscription) fromLatest() {
	for _, s := range sub.Sources {
		s.latest = true
	}
}

// readFrom parses what follows FROM and returns how many words that takes, 0 when it is
// malformed.
func (sub *Subscription) readFrom(words [][]byte) int {
	if IsOption(words[0], "LATEST") {
		sub.fromLatest()
		return 1
	}
	if IsOption(words[0], "TIME") && len(words) > 1 {
		sub.fromLatest()
		sub.since, _ = strconv.ParseInt(string(words[1]), 10, 64)
		return 2
	}
	if !IsOption(words[0], "MAP") {
		n, err := strconv.ParseUint(string(words[0]), 10, 64)
		for _, s := range sub.Sources {
			s.next = n
		}
		if err != nil && words[0][0] == event.PositionBegins {
			sub.From = string(words[0])
			return 1
		}
		if err != nil {
			return 0
		}
		return 1
	}
	sub.fromLatest()
	pairs := make(map[string][]uint64)
	at := 1
	for ; at < len(words) && !IsOption(words[at], "WINDOW") && !IsOption(words[at], "DEFAULT") &&
		!isFilterOption(words[at]); at++ {
		i := bytes.LastIndexByte(words[at], '=')
		if i < 0 {
			return 0
		}
		n, err := strconv.ParseUint(string(words[at][i+1:]), 10, 64)
		if err != nil {
			return 0
		}
		name := string(words[at][:i])
		pairs[name] = append(pairs[name], n)
	}
	if at == 1 {
		return 0
	}
	sub.startAt(pairs)
	if at < len(words) && IsOption(words[at], "DEFAULT") {
		if at+1 == len(words) {
			return 0
		}
		n, err := strconv.ParseUint(string(words[at+1]), 10, 64)
		if err != nil {
			return 0
		}
		for _, s := range sub.Sources {
			if s.latest {
				s.latest, s.next = false, n
			}
		}
		at += 2
	}
	return at
}

// startAt sets the start positions of FROM MAP. A name that the selector has several
// times gets one pair for each, or one pair for all.
func (sub *Subscription) startAt(pairs map[string][]uint64) {
	seen := make(map[string]int)
	for _, s := range sub.Sources {
		list := pairs[s.name]
		i := seen[s.name]
		seen[s.name]++
		if len(list) == 1 {
			i = 0
		}
		if i < len(list) {
			s.latest, s.next = false, list[i]
		}
	}
}
