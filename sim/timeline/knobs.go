package timeline

import (
	"fmt"
	"reflect"

	"sierradb/core/actor"
	"sierradb/sim/plan"
)

// knob is a setting with an unusual value.
type knob struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	Meaning string `json:"meaning"`
}

// knobMeanings has the meaning of each knob and its usual value: the one that plans
// draw most often and that causes no trouble. Sizes and weights are left out.
var knobMeanings = map[string]struct {
	usual any
	text  string
}{
	"QueueBytes":     {int64(64 << 20), "bytes of appends that wait at a bucket before it answers BUSY"},
	"AppendTimeout":  {10 * actor.Second, "after which an append is answered TIMEOUT"},
	"Inflight":       {1024, "requests that a session works on at a time"},
	"InflightBytes":  {8 << 20, "bytes of requests that a session works on at a time"},
	"OutputMax":      {1 << 20, "bytes of replies that may wait for a slow client"},
	"ReplyMax":       {8 << 20, "bytes of one reply"},
	"OutputTimeout":  {60 * actor.Second, "after which a client that reads nothing is dropped"},
	"ScanCount":      {100, "events of a scan that names no COUNT"},
	"LateOneIn":      {0, "one message in so many comes 20 times later than usual"},
	"HoldEffects":    {false, "effects of a Step leave at the end of the batch"},
	"Sector":         {512, "bytes that the disk writes whole or tears"},
	"ChunkMax":       {0, "bytes of a piece in which requests arrive, at most"},
	"ReadMax":        {0, "bytes that a client reads at a time"},
	"MalformedOneIn": {0, "one request in so many is malformed"},
	"TellMax":        {actor.Instant(0), "a message between actors takes up to so long"},
	"TurnMax":        {actor.Instant(0), "an actor with mail waits up to so long"},
	"BatchMax":       {64, "messages that an actor takes before its effects are flushed, at most"},
	"SyncMax":        {actor.Instant(0), "a sync takes up to so long"},
	"ThinkMax":       {actor.Instant(0), "a client thinks up to so long between requests"},
	"LastCuts":       {"", "what power cuts of the last phase leave alone"},
	"Drills":         {false, "single faults are tried one after the other at the end"},
}

// unusual lists the knobs with unusual values, in the order of the plan.
func unusual(k *plan.Knobs) []knob {
	out := []knob{}
	v := reflect.ValueOf(*k)
	for i := range v.NumField() {
		name := v.Type().Field(i).Name
		m, known := knobMeanings[name]
		value := v.Field(i).Interface()
		if !known || value == m.usual {
			continue
		}
		show := fmt.Sprint(value)
		if t, is := value.(actor.Instant); is {
			show = millis(t) + " ms"
		}
		out = append(out, knob{name, show, m.text})
	}
	return out
}
