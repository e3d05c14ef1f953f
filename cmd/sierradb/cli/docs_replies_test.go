package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sierradb/commands"
	"sierradb/commands/resp3"
	"sierradb/node"
	"sierradb/node/tcp"
)

const repliesFile = "commands/testdata/replies.md.in"

var (
	// exchangePattern matches a command of the file with its reply, or a hidden command that prepares the next ones.
	exchangePattern = regexp.MustCompile("(?m)^(?:> (.*)\n((?:[^>`\n].*\n)*)|<!-- run: (.*) -->)")
	wordPattern     = regexp.MustCompile(`'[^']*'|\S+`)
	// fieldPattern matches the names in a reply: those of JSON, of the lines of CLIENT, and of INFO.
	fieldPattern = regexp.MustCompile(`(?m)(?:[ {]"(\w+)": |(?:^| )([a-z-]+)=|^([a-z_]+):)`)
)

// TestDocs_Replies sends the commands of the reference to a server. Ids and times differ in each run, so a reply must
// only have the form and the fields that the page shows. With -update, the test records the replies that don't.
func TestDocs_Replies(t *testing.T) {
	s := newReplySession(t)
	file := repositoryFile(t, repliesFile)
	for _, name := range namesOf(commands.Builtin()) {
		if !regexp.MustCompile(`(?m)^> ` + name + `\b`).MatchString(file) {
			t.Errorf("%s has no example of %s", repliesFile, name)
		}
	}
	sections := strings.SplitAfter(file, "\n### ")
	shared := sections[1] + sections[2] // the fields of events and of pages
	for i, section := range sections {
		sections[i] = exchangePattern.ReplaceAllStringFunc(section, func(exchange string) string {
			match := exchangePattern.FindStringSubmatch(exchange)
			got := s.send(cmp.Or(match[1], match[3]))
			if match[1] == "" {
				return exchange
			}
			_, fields := formOf(got)
			for _, field := range fields {
				hasOwnPage := strings.HasPrefix(match[1], "ECLUSTER STATE") || strings.HasPrefix(match[1], "COMMAND")
				if !strings.Contains(section+shared, "`"+field+"`") && !hasOwnPage {
					t.Errorf("%s does not explain the field %s of %s", repliesFile, field, match[1])
				}
			}
			if fmt.Sprint(formOf(got)) == fmt.Sprint(formOf(match[2])) {
				return exchange
			}
			if !*update {
				t.Errorf("%s gets\n%s\nbut %s has\n%s\n(make golden PKG=./cmd/sierradb/cli records the reply, and then "+
					"PKG=./commands prints the page)", match[1], got, repliesFile, match[2])
			}
			return "> " + match[1] + "\n" + got
		})
	}
	if *update {
		golden(t, "../../../"+repliesFile, strings.Join(sections, ""))
	}
}

// formOf returns how a reply begins, which tells its type or its error code, and the names of its fields.
func formOf(reply string) (beginning string, fields []string) {
	beginning = regexp.MustCompile(`^(\(error\) [A-Z]+|"[A-Z]+"|null|[{["]|)`).FindString(reply)
	if reply == "" {
		beginning = "nothing"
	}
	for _, match := range fieldPattern.FindAllStringSubmatch(reply, -1) {
		name := cmp.Or(match[1:]...)
		if !slices.Contains(fields, name) && !strings.HasPrefix(reply, "(error)") {
			fields = append(fields, name)
		}
	}
	return beginning, fields
}

// A replySession is one connection to a new server.
type replySession struct {
	t      *testing.T
	conn   net.Conn
	unread []byte
	fields map[string]string // the last value of each field, for words such as $receipt
}

func newReplySession(t *testing.T) *replySession {
	log := slog.New(slog.DiscardHandler)
	db, err := node.Open(t.TempDir(), node.Options{Buckets: 1, Partitions: 32, SegmentSize: 1 << 20, Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	ln, err := listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := tcp.Serve(db, ln, tcp.Options{Logger: log})
	t.Cleanup(func() { server.Shutdown(t.Context()) })
	conn, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(2 * patience))
	return &replySession{t: t, conn: conn, fields: make(map[string]string)}
}

// send returns the reply to a command as the page shows it. A subscription also shows its first two pushes.
func (s *replySession) send(line string) string {
	words := wordPattern.FindAllString(line, -1)
	command := resp3.AppendArray(nil, len(words))
	for _, word := range words {
		if name, isField := strings.CutPrefix(word, "$"); isField {
			word = s.fields[name]
		}
		command = resp3.AppendBulkString(command, strings.Trim(word, "'"))
	}
	if _, err := s.conn.Write(command); err != nil {
		s.t.Fatal(err)
	}
	reply := s.read()
	for reply.Kind == resp3.KindPush { // of an earlier subscription
		reply = s.read()
	}
	switch {
	case reply.IsError():
		return "(error) " + reply.Text() + "\n"
	case strings.Contains(reply.Text(), "\n"):
		return regexp.MustCompile(`[\r\n]+`).ReplaceAllString(reply.Text(), "\n")
	}
	text := s.show(reply, "") + "\n"
	if words[0] == "ESUB" || words[0] == "EPSUB" {
		s.fields["subscription_id"] = reply.Text()
		text += "(push) " + s.show(s.read(), "") + "\n(push) " + s.show(s.read(), "") + "\n"
	}
	return text
}

func (s *replySession) read() resp3.Value {
	for {
		v, n, err := resp3.Parse(s.unread)
		if n > 0 {
			s.unread = s.unread[n:]
			return v
		}
		more := make([]byte, 4096)
		if err == nil {
			n, err = s.conn.Read(more)
		}
		if err != nil {
			s.t.Fatal(err)
		}
		s.unread = append(s.unread, more[:n]...)
	}
}

// show returns a value as JSON, with as many elements on a line as fit.
func (s *replySession) show(v resp3.Value, indent string) string {
	const width = 88
	var items []string
	begin, end := "[", "]"
	switch flag, _ := v.Bool(); {
	case v.IsNull():
		return "null"
	case v.Kind == resp3.KindInt:
		return strconv.FormatInt(v.Int, 10)
	case v.Kind == resp3.KindBool:
		return strconv.FormatBool(flag)
	case v.Kind == resp3.KindMap:
		begin, end = "{", "}"
		for pair := range slices.Chunk(v.Elems, 2) {
			s.fields[pair[0].Text()] = pair[1].Text()
			items = append(items, fmt.Sprintf("%q: %s", pair[0].Text(), s.show(pair[1], indent+"  ")))
		}
	case v.Kind == resp3.KindArray || v.Kind == resp3.KindPush || v.Kind == resp3.KindSet:
		for _, element := range v.Elems {
			items = append(items, s.show(element, indent+"  "))
		}
	default:
		var text strings.Builder
		encoder := json.NewEncoder(&text)
		encoder.SetEscapeHTML(false)
		encoder.Encode(v.Text())
		return strings.TrimSpace(text.String())
	}
	if line := begin + strings.Join(items, ", ") + end; len(indent+line) <= width-12 && !strings.Contains(line, "\n") {
		return line
	}
	text, room := begin, 0
	for _, item := range items {
		if len(item) >= room || strings.Contains(item, "\n") {
			text += "\n" + indent + " "
			room = width - len(indent) - 2
		}
		text += " " + item + ","
		room -= len(item) + 2
	}
	return strings.TrimSuffix(text, ",") + "\n" + indent + end
}
