package console

import (
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
)

func TestDeletedEvents(t *testing.T) {
	s := newSite(t, "")
	var ids []string
	for _, payload := range []string{"first", "second", "secret", "fourth"} {
		tags := []string{"all", "<b>" + payload}
		ids = append(ids, s.append(client.NewEvent{Stream: "s", Name: "Told", Payload: []byte(payload), Tags: tags}))
	}
	s.get("/event?id="+ids[2], 200, "Tags", "&lt;b&gt;secret", "!<b>secret")
	awaits := []func(string){s.live("/stream?stream=s"), s.live("/latest")}
	for _, await := range awaits {
		await("secret")
	}
	_, err := s.db.Erase(t.Context(), uuid.MustParse(ids[2]))
	check(t, err)
	for _, await := range awaits {
		await(client.ErasedName)
	}
	s.get("/event?id="+ids[2], 200, "This event was erased", "!secret", "!1970")

	_, err = s.db.KeepLast(t.Context(), client.StreamID{ID: "s"}, 2)
	check(t, err)
	for _, part := range []string{"", "&from=0", "&to=0"} {
		s.get("/stream?stream=s"+part, 200, "2 events; those before version 2 were deleted", "!second", `!rel="next"`)
	}
	s.get("/event?stream=s&version=1", 404, "Version 1 was deleted")
	s.get("/event?stream=s&version=2", 200, `!rel="next"`)
	_, err = s.db.KeepLast(t.Context(), client.StreamID{ID: "s"}, 0)
	check(t, err)
	s.get("/stream?stream=s", 200, "All events of this stream were deleted. The next one gets version 4.")
	s.get("/latest", 200, "!fourth")
}
