package console

import (
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
)

func TestTheIDOfARequestOpensItsEvent(t *testing.T) {
	s, request := newSite(t, ""), uuid.New()
	s.get("event?id="+request.String(), 404, "correlation id")
	_, err := s.db.OnceForRequest(request).Commit(t.Context(), client.NewEvent{Stream: "order-1", Name: "Placed"})
	check(t, err)
	s.get("?prefix="+request.String(), 200, "event?id="+request.String(), "search?correlation="+request.String())
	s.get("event?id="+request.String(), 200, "Placed")
}
