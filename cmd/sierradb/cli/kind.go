package cli

import (
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/objectstore"
	"sierradb/node/tcp"
)

// kind is the type of a setting.
type kind uint8

const (
	text        kind = iota // a text that is not empty
	path                    // the same, for the name of a file or directory
	target                  // a directory, or the URL of an object store
	address                 // host:port to listen on
	peerAddress             // a multiaddr or host:port
	peers                   // addresses of other nodes, with commas between them
	networks                // IP addresses and networks, with commas between them
	number                  // a whole number
	size                    // bytes, with or without a unit
	millis                  // a duration, written in milliseconds
	days                    // a duration, written in days, which may have a fraction
	boolean                 // true or false
	word                    // one of the key's words
	zone                    // the name of a zone, or a list of them by node index
)

// rawText is a value from the environment or the command line, where everything is text. Values
// from a file have the types of TOML: string, int64, float64, bool, time types, []any and
// map[string]any.
type rawText string

// errWrongType means that there is nothing to add to what was expected and what came.
var errWrongType = errors.New("wrong type")

// set stores a value in c. An error says what was expected and what came.
func (k *key) set(c *config, value any) error {
	err := k.store(k.field(c), value)
	if err == nil {
		return nil
	}
	if k.kind == target && err != errWrongType { // the value may have a key
		return fmt.Errorf("%s is refused: %w", k.name, err)
	}
	detail := ""
	if err != errWrongType {
		detail = " (" + err.Error() + ")"
	}
	return fmt.Errorf("%s must be %s; got %s%s", k.name, k.expects(), describeValue(value), detail)
}

func (k *key) store(field, value any) error {
	if s, ok := value.(string); ok {
		if strings.ContainsRune(s, utf8.RuneError) {
			return errors.New("it has a character that is not UTF-8: save the file in that encoding")
		}
		value = rawText(s)
	}
	if s, ok := value.(rawText); ok && k.kind != path && k.kind != text {
		value = rawText(cmdline.WithoutQuotes(string(s)))
	}
	switch k.kind {
	case boolean:
		v, err := asBool(value)
		if err != nil {
			return err
		}
		*field.(*bool) = v
	case days:
		v, err := asFloat(value)
		if err != nil || !(v >= float64(k.min) && v <= float64(k.max)) { // NaN is in no range
			return errWrongType
		}
		*field.(*float64) = v
	case number, size, millis:
		v, err := asInt(k.kind, value)
		if err != nil {
			return err
		}
		if v < k.min || v > k.max {
			return errWrongType
		}
		switch f := field.(type) {
		case *int:
			*f = int(v)
		case *int64:
			*f = v
		case *time.Duration:
			*f = time.Duration(v) * time.Millisecond
		}
	default:
		v, err := k.asText(value)
		if err != nil {
			return err
		}
		*field.(*string) = v
	}
	return nil
}

func asBool(value any) (bool, error) {
	switch v := value.(type) {
	case bool:
		return v, nil
	case rawText:
		if isTrue := strings.EqualFold(string(v), "true"); isTrue || strings.EqualFold(string(v), "false") {
			return isTrue, nil
		}
	}
	return false, errWrongType
}

func asInt(kind kind, value any) (int64, error) {
	switch v := value.(type) {
	case int64:
		return v, nil
	case rawText:
		if kind == size {
			return parseSize(string(v))
		}
		if n, err := strconv.ParseInt(string(v), 10, 64); err == nil {
			return n, nil
		}
	}
	return 0, errWrongType
}

func asFloat(value any) (float64, error) {
	switch v := value.(type) {
	case int64:
		return float64(v), nil
	case float64:
		return v, nil
	case rawText:
		return strconv.ParseFloat(string(v), 64)
	}
	return 0, errWrongType
}

// asText checks a value of one of the kinds that are stored as text.
func (k *key) asText(value any) (string, error) {
	var s string
	switch v := value.(type) {
	case rawText:
		s = string(v)
	case int64: // as in network.default_protocol = 3
		if k.kind != word && k.kind != zone {
			return "", errWrongType
		}
		s = strconv.FormatInt(v, 10)
	default:
		return "", errWrongType
	}
	if k.kind == path {
		var err error
		if s, err = cmdline.MeantPath(s); err != nil {
			return "", err
		}
	}
	if k.kind == word { // in the case that is expected
		i := slices.IndexFunc(k.words, func(w string) bool { return strings.EqualFold(w, s) })
		if i < 0 {
			return "", errWrongType
		}
		return k.words[i], nil
	}
	switch {
	case s == "" && k.optional:
		return "", nil
	case s == "":
		return "", errWrongType
	case strings.ContainsRune(s, 0):
		return "", errors.New("it contains a zero byte")
	case k.kind == target:
		_, err := objectstore.Parse(s)
		return s, err
	case k.kind == address:
		return s, checkHostPort(s)
	case k.kind == peerAddress:
		return s, checkPeer(s)
	case k.kind == zone:
		_, err := parseZones(s)
		return s, err
	case k.kind == networks:
		_, err := tcp.ParseNetworks(s)
		return s, err
	case k.kind == peers:
		_, err := client.ParseAddresses(s, joinPort)
		return s, err
	}
	return s, nil
}

// checkHostPort checks an address to listen on. An empty host means all interfaces.
func checkHostPort(s string) error {
	host, port, err := net.SplitHostPort(s)
	if err != nil {
		var addr *net.AddrError
		if errors.As(err, &addr) {
			return errors.New(addr.Err)
		}
		return err
	}
	if strings.ContainsAny(host, " \t\r\n/") {
		return errors.New("the host contains a blank or a slash")
	}
	return checkPort(port)
}

func checkPort(port string) error {
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return errors.New("the port must be a number of 0 to 65535")
	}
	return nil
}

// checkPeer checks an address for connections between nodes. It accepts host:port, and of the
// multiaddrs (https://github.com/multiformats/multiaddr) only a host with a TCP port.
func checkPeer(s string) error {
	if !strings.HasPrefix(s, "/") {
		return checkHostPort(s)
	}
	parts := strings.Split(s[1:], "/")
	if len(parts) != 4 || parts[2] != "tcp" {
		return errors.New("a multiaddr is expected to be /ip4, /ip6 or /dns, a host, /tcp and a port")
	}
	proto := parts[0]
	host := parts[1]
	port := parts[3]
	ip := net.ParseIP(host)
	switch proto {
	case "ip4":
		if ip == nil || strings.Contains(host, ":") {
			return errors.New("the host is no IPv4 address")
		}
	case "ip6":
		if ip == nil || !strings.Contains(host, ":") {
			return errors.New("the host is no IPv6 address")
		}
	case "dns", "dns4", "dns6":
		if host == "" || strings.ContainsAny(host, " \t\r\n:") {
			return errors.New("the host is no name")
		}
	default:
		return errors.New("it must begin with /ip4, /ip6, /dns, /dns4 or /dns6")
	}
	return checkPort(port)
}

// units are the units of sizes, largest first.
var units = []struct {
	suffix string
	bytes  int64
}{{"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}, {"B", 1}}

// parseSize parses "4096", "4096B", "64KiB", "16 MiB" or "10GiB". KB, MB and GB are refused
// since they are ambiguous: some people mean 1000 by K, others 1024.
func parseSize(s string) (int64, error) {
	digits := strings.TrimLeft(s, "0123456789")
	digits, suffix := s[:len(s)-len(digits)], strings.TrimLeft(digits, " ")
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil {
		return 0, errWrongType
	}
	if suffix == "" {
		return n, nil
	}
	for _, u := range units {
		if strings.EqualFold(suffix, u.suffix) {
			if n > math.MaxInt64/u.bytes {
				return 0, errWrongType
			}
			return n * u.bytes, nil
		}
	}
	return 0, errors.New("the units are B, KiB, MiB and GiB")
}

// sizeText formats a size in the largest unit that divides it.
func sizeText(n int64) string {
	for _, u := range units {
		if n >= u.bytes && n%u.bytes == 0 {
			return strconv.FormatInt(n/u.bytes, 10) + u.suffix
		}
	}
	return strconv.FormatInt(n, 10) + "B"
}

// describeValue formats a value for an error.
func describeValue(value any) string {
	switch v := value.(type) {
	case rawText:
		return cmdline.Clip(strconv.Quote(string(v)))
	case string:
		return "the string " + cmdline.Clip(strconv.Quote(v))
	case int64, bool:
		return fmt.Sprint(v)
	case float64:
		return "the fraction " + strconv.FormatFloat(v, 'g', -1, 64)
	case []any:
		return "an array"
	case map[string]any:
		return "a table"
	}
	return "a date or time"
}

// valueText formats the key's value in c as TOML.
func (k *key) valueText(c *config) string {
	switch v := k.field(c).(type) {
	case *bool:
		return strconv.FormatBool(*v)
	case *int:
		return strconv.Itoa(*v)
	case *int64:
		return strconv.FormatInt(*v, 10)
	case *float64:
		return strconv.FormatFloat(*v, 'f', -1, 64)
	case *time.Duration:
		return strconv.FormatInt(v.Milliseconds(), 10)
	case *string:
		return tomlString(*v)
	}
	panic("config: " + k.name + " has a field of an unknown type")
}

// tomlString quotes a text as TOML does (https://toml.io/en/v1.0.0#string). Invalid UTF-8,
// which TOML can't contain, becomes U+FFFD.
func tomlString(s string) string {
	var b strings.Builder
	b.WriteByte('"')
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			b.WriteByte('\\')
			b.WriteRune(r)
		case r < ' ' || r == 0x7f:
			fmt.Fprintf(&b, `\u%04X`, r)
		default:
			b.WriteRune(r)
		}
	}
	b.WriteByte('"')
	return b.String()
}
