package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/google/uuid"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
)

// umaContestant gives UmaDB a page cache that holds the whole store, as the benchmarks of its makers do. It has none by
// default.
func umaContestant(program, dir, address string) *contestant {
	const name = "UmaDB"
	s := &server{name: name, dir: dir, address: address,
		command: []string{program, "--db-path", dir, "--listen", address, "--page-cache-max-mb", "2000"}}
	return &contestant{name: name, server: s, connect: func() (store, error) {
		conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithNoProxy(),
			grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithStaticStreamWindowSize(4<<20), grpc.WithStaticConnWindowSize(8<<20),
			grpc.WithDefaultCallOptions(grpc.ForceCodecV2(wireCodec{}), grpc.MaxCallRecvMsgSize(64<<20)))
		return &umaStore{conn}, err
	}}
}

const umaService = "/umadb.v1.DCB/"

type umaStore struct{ conn *grpc.ClientConn }

func (s *umaStore) close() { s.conn.Close() }

// A message is an encoded protocol buffer.
type message []byte

func (m message) nested(field protowire.Number, value []byte) message {
	return protowire.AppendBytes(protowire.AppendTag(m, field, protowire.BytesType), value)
}

func (m message) texts(field protowire.Number, values ...string) message {
	for _, value := range values {
		m = protowire.AppendString(protowire.AppendTag(m, field, protowire.BytesType), value)
	}
	return m
}

func (m message) number(field protowire.Number, value uint64) message {
	return protowire.AppendVarint(protowire.AppendTag(m, field, protowire.VarintType), value)
}

// A fieldReader gets each field of a message: either its number or its bytes, which it must not keep.
type fieldReader func(field protowire.Number, number uint64, value []byte) error

func (read fieldReader) parse(m []byte) error {
	for len(m) > 0 {
		field, kind, n := protowire.ConsumeTag(m)
		if n < 0 {
			return protowire.ParseError(n)
		}
		m = m[n:]
		var number uint64
		var value []byte
		switch kind {
		case protowire.VarintType:
			number, n = protowire.ConsumeVarint(m)
		case protowire.BytesType:
			value, n = protowire.ConsumeBytes(m)
		default:
			n = protowire.ConsumeFieldValue(field, kind, m)
		}
		if n < 0 {
			return protowire.ParseError(n)
		}
		if err := read(field, number, value); err != nil {
			return err
		}
		m = m[n:]
	}
	return nil
}

// wireCodec sends a message, and passes a reply to a fieldReader.
type wireCodec struct{}

func (wireCodec) Name() string { return "proto" }

func (wireCodec) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.(message))}, nil
}

func (wireCodec) Unmarshal(data mem.BufferSlice, v any) error {
	whole := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer whole.Free()
	return v.(fieldReader).parse(whole.ReadOnlyData())
}

// umaItem returns a query with one item. Two queries in a row are one query with the items of both.
func umaItem(names []string, tags ...string) message {
	return message(nil).nested(1, message(nil).texts(1, names...).texts(2, tags...))
}

// call sends a request whose reply has only a position.
func (s *umaStore) call(ctx context.Context, method string, request message) (position uint64, _ error) {
	err := s.conn.Invoke(ctx, umaService+method, request, fieldReader(func(f protowire.Number, n uint64, _ []byte) error {
		if f == 1 {
			position = n
		}
		return nil
	}))
	return position, err
}

// appendUnless appends events unless one after a position matches a query. Each has an id, as it has in SierraDB.
func (s *umaStore) appendUnless(ctx context.Context, records []record, query message, after uint64) (uint64, error) {
	request := make(message, 0, len(records)*(payloadSize+128)+len(query)+32)
	event := make(message, 0, payloadSize+128)
	for _, r := range records {
		event = event[:0].texts(1, r.name).texts(2, r.tags...).nested(3, r.payload).texts(4, uuid.NewString())
		request = request.nested(1, event)
	}
	if query != nil {
		condition := message(nil).nested(1, query)
		if after > 0 {
			condition = condition.number(2, after)
		}
		request = request.nested(2, condition)
	}
	position, err := s.call(ctx, "Append", request)
	// UmaDB's error details are not in the form that gRPC for Go expects, so the real code is only in the text.
	if err != nil && strings.Contains(err.Error(), codes.FailedPrecondition.String()) {
		return 0, errConflict
	}
	if err == nil && position < after+uint64(len(records)) {
		return 0, fmt.Errorf("an append after %d has the position %d", after, position)
	}
	return position, err
}

func (s *umaStore) fill(ctx context.Context, records []record) error {
	_, err := s.appendUnless(ctx, records, nil, 0)
	return err
}

func (s *umaStore) add(ctx context.Context, records []record, after mark) (mark, error) {
	position, err := s.appendUnless(ctx, records, umaItem(nil, records[0].entity.tag), after.position)
	return mark{count: after.count + len(records), position: position}, err
}

// An umaEvent owns its memory, as an event from generated code would.
type umaEvent struct {
	position uint64
	name, id string
	tags     []string
	payload  []byte
}

func (e *umaEvent) readOuter(field protowire.Number, number uint64, value []byte) error {
	switch field {
	case 1:
		e.position = number
	case 2:
		return fieldReader(e.readInner).parse(value)
	}
	return nil
}

func (e *umaEvent) readInner(field protowire.Number, _ uint64, value []byte) error {
	switch field {
	case 1:
		e.name = string(value)
	case 2:
		e.tags = append(e.tags, string(value))
	case 3:
		e.payload = bytes.Clone(value)
	case 4:
		e.id = string(value)
	}
	return nil
}

// stream visits the events of a read or a subscription, and returns the end of the store that a read has seen.
func (s *umaStore) stream(ctx context.Context, method string, request message, visit visitor) (head uint64, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	replies, err := s.conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, umaService+method)
	if err != nil {
		return 0, err
	}
	if err := errors.Join(replies.SendMsg(request), replies.CloseSend()); err != nil {
		return 0, err
	}
	var events []umaEvent
	read := fieldReader(func(field protowire.Number, number uint64, value []byte) error {
		switch field {
		case 1:
			events = append(events, umaEvent{})
			return fieldReader(events[len(events)-1].readOuter).parse(value)
		case 2:
			head = number
		}
		return nil
	})
	for {
		events = events[:0]
		if err := replies.RecvMsg(read); err == io.EOF {
			return head, nil
		} else if err != nil {
			return 0, err
		}
		for i := range events {
			if err := visit(events[i].name, events[i].tags, events[i].payload); err != nil {
				return 0, err
			}
		}
	}
}

func (s *umaStore) read(ctx context.Context, query message, visit visitor) (head uint64, _ error) {
	var request message
	if query != nil {
		request = request.nested(1, query)
	}
	return s.stream(ctx, "Read", request, visit)
}

func (s *umaStore) load(ctx context.Context, e entity, visit visitor) error {
	_, err := s.read(ctx, umaItem(nil, e.tag), visit)
	return err
}

func (s *umaStore) probe(ctx context.Context, e entity) error {
	return loadAndCheck(ctx, s, e, shortLength)
}

func (s *umaStore) enrol(
	ctx context.Context, course entity, student string, visit visitor, decide func() (record, error),
) error {
	query := append(umaItem([]string{"Defined", "Joined"}, course.tag), umaItem([]string{"Joined"}, student)...)
	head, err := s.read(ctx, query, visit)
	if err != nil {
		return err
	}
	r, err := decide()
	if err == nil {
		_, err = s.appendUnless(ctx, []record{r}, query, head)
	}
	return err
}

func (s *umaStore) catchUp(ctx context.Context, name string, _ bool, visit visitor) error {
	var query message
	if name != "" {
		query = umaItem([]string{name})
	}
	_, err := s.read(ctx, query, visit)
	return err
}

func (s *umaStore) follow(ctx context.Context) (func(visitor) error, error) {
	head, err := s.call(ctx, "Head", nil)
	return func(visit visitor) error {
		_, err := s.stream(ctx, "Subscribe", message(nil).number(2, head), visit)
		return err
	}, err
}
