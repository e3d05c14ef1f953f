package replay

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/google/uuid"

	"sierradb/dev/chaos/internal/strace"
)

// eventID matches the id of an event in a reply or a push.
var eventID = regexp.MustCompile(`event_id\r\n(?:\+|\$36\r\n)([-0-9a-f]{36})`)

// matchMax is more than the length of a match of eventID.
const matchMax = 64

// Shown returns, for the id of each event that a server has sent to a client, the index of the step with which the
// first such write began. Clients are those whose connections were accepted on one of the ports.
func Shown(steps []strace.Step, ports []string) (map[uuid.UUID]int, error) {
	shown := make(map[uuid.UUID]int)
	listeners := make(map[string]bool)
	tails := make(map[string][]byte) // by client's socket: the last bytes, in which an id may have begun
	for i, s := range steps {
		if s.Ends || !s.Succeeded() {
			continue
		}
		socket := s.Arg(0).Target() // it stays the same if the descriptor is duplicated
		switch s.Name {
		case "bind":
			listeners[socket] = slices.ContainsFunc(ports, func(port string) bool {
				return strings.Contains(string(s.Arg(1)), "htons("+port+")")
			})
		case "accept", "accept4":
			if listeners[socket] {
				tails[s.Result.Target()] = nil
			}
		case "write", "writev", "sendto", "sendmsg":
			tail, isClient := tails[socket]
			if !isClient {
				continue
			}
			data, err := s.Arg(1).Bytes()
			if err != nil {
				return nil, fmt.Errorf("%s: %w", s.Call, err)
			}
			sent := slices.Concat(tail, data[:min(int64(len(data)), s.Result.Int())])
			tails[socket] = sent[max(0, len(sent)-matchMax):]
			for _, match := range eventID.FindAllSubmatch(sent, -1) {
				id, err := uuid.ParseBytes(match[1])
				if _, known := shown[id]; err == nil && !known {
					shown[id] = i
				}
			}
		}
	}
	return shown, nil
}

// Find calls found for each of some ids that occurs in the content of a file. Their variant must be that of RFC 9562.
func Find(content []byte, ids map[uuid.UUID]int, found func(uuid.UUID)) {
	const size, variant = len(uuid.UUID{}), 8
	for i := 0; i+size <= len(content); i++ {
		if content[i+variant]&0xc0 != 0x80 {
			continue
		}
		id := uuid.UUID(content[i : i+size])
		if _, wanted := ids[id]; wanted {
			found(id)
		}
	}
}
