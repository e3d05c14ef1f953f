package client

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"sierradb/client/internal/jsondata"
)

// A lineage is what an effect takes over from its cause. clients/cases/README.md specifies the bytes, which all clients
// share.
type lineage struct {
	id          uuid.UUID // of the cause
	correlation string
	trace       TraceContext
	requestHash string // "" without [Once.WithContent]
}

const (
	correlationPrefix = "$correlation:" // begins the tag of Options.CorrelationTag
	tagMax            = 255             // bytes
)

func lineageOf(id uuid.UUID, metadata []byte) lineage {
	fields := objectOf(metadata)
	l := lineage{id: id, correlation: cmp.Or(fields.text("$correlationId"), id.String())}
	if parent := fields.text("traceparent"); parent != "" {
		l.trace = TraceContext{Parent: parent, State: fields.text("tracestate")}
	}
	return l
}

// addTo gives an event new metadata and tags. The fields of its own metadata stay, even one that names another cause.
func (l lineage) addTo(e *NewEvent, isTagged bool) (namesOtherCause bool) {
	if len(e.Metadata) == 0 {
		e.Metadata = []byte("{}")
	}
	own := objectOf(e.Metadata)
	if own != nil {
		e.Metadata = l.insertInto(e.Metadata, own)
	}
	tag := cutText(correlationPrefix+cmp.Or(own.text("$correlationId"), l.correlation), tagMax)
	if isTagged && !slices.Contains(e.Tags, tag) && !strings.Contains(tag, "\x00") { // a node would refuse every try
		e.Tags = append(slices.Clip(e.Tags), tag)
	}
	return own["$causationId"] != nil && own.text("$causationId") != l.id.String()
}

// insertInto adds the fields that an object lacks before its closing brace. To encode it again could change its bytes.
func (l lineage) insertInto(object []byte, own jsonObject) []byte {
	wanted := [][2]string{{"$correlationId", l.correlation}, {"$causationId", l.id.String()}}
	wanted = append(wanted, [2]string{requestHashField, l.requestHash})
	if own["traceparent"] == nil { // a state belongs to its parent
		wanted = append(wanted, [2]string{"traceparent", l.trace.Parent}, [2]string{"tracestate", l.trace.State})
	}
	var added []byte
	for _, field := range wanted {
		if name, value := field[0], field[1]; value != "" && own[name] == nil {
			added = fmt.Appendf(added, `,"%s":%s`, name, jsondata.Quote(value))
		}
	}
	if len(own) == 0 {
		added = added[1:]
	}
	end := bytes.LastIndexByte(object, '}')
	return slices.Concat(object[:end], added, object[end:])
}

// A jsonObject has the fields at the top level of an object.
type jsonObject map[string][]byte

// objectOf returns nil unless the bytes are a JSON object in UTF-8.
func objectOf(b []byte) jsonObject { return jsondata.FieldsOf(b) }

// text returns "" unless the field is a string.
func (o jsonObject) text(name string) string { return jsondata.TextOf(o[name]) }

// cutText shortens valid UTF-8 to at most so many bytes, between two characters.
func cutText(text string, size int) string {
	return strings.ToValidUTF8(text[:min(len(text), size)], "")
}
