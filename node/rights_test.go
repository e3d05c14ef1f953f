package node

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/commands"
	"sierradb/core/access"
)

// openWithUsers returns a connection for admin, and one for each user on some lines.
func openWithUsers(t *testing.T, lines ...string) (admin *talker, others []*talker) {
	t.Helper()
	return openWithCommands(t, nil, lines...)
}

// openWithCommands is openWithUsers for a set of commands; nil is the built-in one.
func openWithCommands(t *testing.T, set *commands.Set, lines ...string) (admin *talker, others []*talker) {
	t.Helper()
	text := "default\n"
	lines = append(lines, "admin read=* write=* admin=yes")
	for _, line := range lines {
		text += line + " " + access.HashOf("secret").String() + "\n"
	}
	users, err := access.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	db, err := OpenMemory(Options{Buckets: 2, Partitions: 32, Users: users, Commands: set})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	for _, line := range lines {
		c := connect(t, db)
		c.do("HELLO", "3", "AUTH", strings.Fields(line)[0], "secret")
		others = append(others, c)
	}
	return others[len(others)-1], others[:len(others)-1]
}

// wantReply sends a command. Its reply must contain some parts, and lack those that begin with "!".
func (c *talker) wantReply(t *testing.T, command string, parts ...string) {
	t.Helper()
	c.send(strings.Fields(command)...)
	reply := c.next()
	for _, part := range parts {
		if text, lacks := strings.CutPrefix(part, "!"); strings.Contains(reply.String(), text) == lacks {
			t.Errorf("%s: want %q in %s", command, part, reply.String())
		}
	}
}

// appendWithOneID stores an event with one id in a stream of each of some tenants, whose partitions differ.
func (c *talker) appendWithOneID(t *testing.T, tenants ...string) (id string) {
	t.Helper()
	id = uuid.NewString()
	for _, tenant := range tenants {
		c.wantReply(t, "EAPPEND {"+tenant+"}order Paid EVENT_ID "+id, id, "!IDCONFLICT")
	}
	return id
}

func TestRights_EraseOwnEventsOnly(t *testing.T) {
	admin, erasers := openWithUsers(t, "a delete={a}*", "e delete={e}*", "c delete={c}order", "d delete={d}*")
	id := admin.appendWithOneID(t, "a", "e", "c")
	erasers[3].wantReply(t, "EERASE "+id, "NOTFOUND", "delete={d}*", "!order")
	for i, tenant := range []string{"{a}", "{e}", "{c}"} {
		admin.wantReply(t, "ESCAN "+tenant+"order - +", "Paid")
		erasers[i].wantReply(t, "EERASE "+id, tenant+"order", "position")
		admin.wantReply(t, "ESCAN "+tenant+"order - +", "$erased")
	}
}

func TestRights_Delete(t *testing.T) {
	admin, users := openWithUsers(t, "tenant delete=t-a-*", "all delete=*")
	tenant, all := users[0], users[1]
	admin.do("EAPPEND", "t-a-1", "Paid")
	admin.do("EAPPEND", "t-b-1", "Paid")
	admin.wantReply(t, "EKEEP PREFIX t- MAXLEN 500", "OK")
	admin.wantReply(t, "EKEEP PREFIX t-b- MAXLEN 9", "OK")
	admin.wantReply(t, "EKEEP STREAM t-b-1 MAXLEN 8", "OK")
	tenant.wantReply(t, "EKEEP PREFIX t-a- MAXLEN 7", "OK")
	tenant.wantReply(t, "EKEEP LIST", "t-a-", "500", "!t-b")
	tenant.wantReply(t, "EKEEP", "t-a-", "!t-b")
	all.wantReply(t, "EKEEP LIST", "t-a-", "t-b-1")
	tenant.wantReply(t, "ETRIM t-a-1 MAXLEN 0", "trimmed")
	position := textOf(tenant.do("EPREAD", "*", "FROM", "LATEST", "COUNT", "0"), "position")
	tenant.wantReply(t, "EDELETED "+position+" NOW", "nodes")
	all.wantReply(t, "EDELETED "+position+" BACKUP", "!NOPERM")
	for _, command := range []string{
		"ETRIM t-b-1 MAXLEN 0", "EKEEP PREFIX t-", "EKEEP PREFIX t-a MAXLEN 1", "EKEEP STREAM t-b-1",
		"EKEEP PREFIX t-a- MAXLEN 1 DRYRUN", "EDELETED " + position + " BACKUP", "EPREAD * FROM 0 PREFIX t-a-",
		"EPREAD 0 FROM 0 COUNT 0", "ESCAN t-a-1 - +", "ECLUSTER UPGRADE", "ECLUSTER REWIND", "EGROUP DROP g",
	} {
		tenant.wantReply(t, command, "NOPERM")
	}
}

func TestRights_InspectLists(t *testing.T) {
	admin, users := openWithUsers(t, "desk read=* groups=own inspect=mail-*")
	for _, name := range []string{"own", "mail-out", "audit"} {
		admin.wantReply(t, "EGROUP CREATE "+name+" FROM 0", "OK")
	}
	users[0].wantReply(t, "EGROUP LIST", "own", "mail-out", "!audit")
	users[0].wantReply(t, "EGROUP STATE mail-out", "lag")
	users[0].wantReply(t, "EGROUP REPLAY own", "!NOPERM")
}

func TestRights_GetOwnEventsOnly(t *testing.T) {
	admin, readers := openWithUsers(t, "a read={a}*", "e read={e}*", "c read={c}order", "d read={d}*")
	id := admin.appendWithOneID(t, "a", "e", "c")
	for i, tenant := range []string{"{a}", "{e}", "{c}"} {
		readers[i].wantReply(t, "EGET "+id, tenant+"order", "Paid")
	}
	generated := textOf(admin.do("EAPPEND", "{a}order", "Sent"), "event_id")
	readers[0].wantReply(t, "EGET "+generated, "Sent")
	for _, foreign := range []string{id, generated, uuid.NewString()} {
		readers[3].wantReply(t, "EGET "+foreign, "NOPERM no stream that user d may read has the event", "!order",
			"or it is trimmed")
	}
}
