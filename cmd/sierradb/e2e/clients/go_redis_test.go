package clients

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"sierradb/cmd/sierradb/e2e"
)

func TestClients_GoRedis(t *testing.T) {
	for _, protocol := range []int{0, 2, 3} { // 0 is the library's default
		t.Run(fmt.Sprintf("protocol=%d", protocol), func(t *testing.T) {
			s := e2e.Start(t, "")
			client := redis.NewClient(&redis.Options{Addr: s.Addr, Protocol: protocol})
			defer client.Close()
			useGoRedis(t, client, protocol == 2)
			checkWhatClientsWrote(t, s)
		})
	}
}

// useGoRedis does what the scripts in testdata/clients do. flat says that maps
// come as arrays of keys and values.
func useGoRedis(t *testing.T, client *redis.Client, flat bool) {
	t.Helper()
	ctx := t.Context()
	if pong, err := client.Ping(ctx).Result(); err != nil || pong != "PONG" {
		t.Fatalf("PING: %q, %v", pong, err)
	}
	appended, err := client.Do(ctx, "EAPPEND", "user-123", "UserCreated", "PAYLOAD", clientPayload).Result()
	if err != nil {
		t.Fatalf("EAPPEND: %v", err)
	}
	if got := field(appended, "stream_version"); got != int64(0) {
		t.Errorf("EAPPEND: stream_version %v in %v, want 0", got, appended)
	}
	id := fmt.Sprint(field(appended, "event_id"))

	scanned, err := client.Do(ctx, "ESCAN", "user-123", "-", "+", "COUNT", "100").Result()
	if err != nil {
		t.Fatalf("ESCAN: %v", err)
	}
	events, ok := field(scanned, "events").([]any)
	if !ok || len(events) != 1 || field(events[0], "payload") != clientPayload || field(events[0], "event_id") != id {
		t.Errorf("ESCAN: got %v, want the event %s", scanned, id)
	}
	var more any = false
	if flat {
		more = int64(0)
	}
	if got := field(scanned, "has_more"); got != more {
		t.Errorf("ESCAN: has_more %v, want %v", got, more)
	}
	if got, err := client.Do(ctx, "EGET", id).Result(); err != nil || field(got, "event_id") != id {
		t.Errorf("EGET %s: %v, %v", id, got, err)
	}
	if _, err := client.Do(ctx, "EGET", "550e8400-e29b-41d4-a716-446655440000").Result(); !errors.Is(err, redis.Nil) {
		t.Errorf("EGET of an unknown id: %v, want redis.Nil", err)
	}
	_, err = client.Do(ctx, "EAPPEND", "user-123", "UserCreated", "EXPECTED_VERSION", "empty").Result()
	if err == nil || !strings.HasPrefix(err.Error(), "WRONGVER ") {
		t.Errorf("EAPPEND with a wrong version: %v, want WRONGVER", err)
	}
	replies, err := client.Pipelined(ctx, func(p redis.Pipeliner) error {
		for range 100 {
			p.Do(ctx, "EAPPEND", "user-123", "UserRenamed")
		}
		p.Do(ctx, "ESVER", "user-123")
		return nil
	})
	if err != nil {
		t.Fatalf("pipeline: %v", err)
	}
	if version, err := replies[100].(*redis.Cmd).Int64(); err != nil || version != 100 {
		t.Errorf("ESVER after 100 appends in a pipeline: %d, %v, want 100", version, err)
	}

	// A read that waits for the next event, which another connection appends.
	// go-redis itself waits three seconds for a reply if nothing else is said.
	none, err := client.Do(ctx, "EREAD", "user-123", "FROM", 101, "BLOCK", 50).Result()
	if events, ok := field(none, "events").([]any); err != nil || !ok || len(events) != 0 {
		t.Errorf("EREAD where there is nothing: %v, %v", none, err)
	}
	waiting := make(chan error)
	go func() {
		read, err := client.Do(ctx, "EREAD", "user-123", "FROM", 101, "BLOCK", 2500).Result()
		events, _ := field(read, "events").([]any)
		if err == nil && (len(events) != 1 || field(events[0], "stream_version") != int64(101)) {
			err = fmt.Errorf("got %v, want version 101", read)
		}
		waiting <- err
	}()
	if err := client.Do(ctx, "EAPPEND", "user-123", "UserLeft").Err(); err != nil {
		t.Errorf("EAPPEND while a read waits: %v", err)
	}
	if err := <-waiting; err != nil {
		t.Errorf("EREAD that waits: %v", err)
	}
}

// field looks up a key in a map of either protocol.
func field(v any, key string) any {
	switch v := v.(type) {
	case map[any]any:
		return v[key]
	case []any:
		for i := 0; i+1 < len(v); i += 2 {
			if v[i] == key {
				return v[i+1]
			}
		}
	}
	return nil
}

func TestLogin_GoRedis(t *testing.T) {
	s, urls := loginURLs(t)
	for i, url := range urls {
		open := func() *redis.Client {
			o, err := redis.ParseURL(url)
			if err != nil {
				t.Fatal(err)
			}
			o.ReadTimeout = e2e.Patience
			if o.TLSConfig != nil {
				o.TLSConfig.RootCAs = e2e.AuthorityIn(t, s.CA)
			}
			c := redis.NewClient(o)
			t.Cleanup(func() { c.Close() })
			return c
		}
		ctx, admin, other := t.Context(), open(), open()
		if err := other.Do(ctx, "EAPPEND", "logins", "Made").Err(); err != nil {
			t.Fatalf("%s: %v", url, err)
		}
		id := fmt.Sprint(other.ClientID(ctx).Val())
		list, err := admin.ClientList(ctx).Result()
		if !regexp.MustCompile("(?m)^id=" + id + " .* user=" + loginUsers[i]).MatchString(list) {
			t.Errorf("%s: CLIENT LIST lacks connection %s: %v\n%s", url, id, err, list)
		}
		if n, err := admin.ClientKillByFilter(ctx, "ID", id).Result(); n != 1 {
			t.Errorf("%s: CLIENT KILL: %d, %v", url, n, err)
		}
	}
}
