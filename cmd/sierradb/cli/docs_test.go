package cli

import (
	"fmt"
	"strings"
	"testing"
)

// TestDocs compares docs/reference/config.md with the table of keys.
func TestDocs(t *testing.T) {
	var b strings.Builder
	b.WriteString(docsHead)
	var unused []string
	for i := range keys {
		k := &keys[i]
		if k.unused {
			unused = append(unused, "`"+k.name+"`")
			continue
		}
		def := "none"
		if k.def != "" {
			def = "`" + k.def + "`"
		}
		fmt.Fprintf(&b, "| `%s`%s | %s | %s | %s |\n", k.name, k.docsFlag(), k.docsType(), def, k.about)
	}
	fmt.Fprintf(&b, "\nThese settings do nothing but give a warning:\n%s.\n", strings.Join(unused, ", "))
	b.WriteString(docsTail)
	golden(t, "../../../docs/reference/config.md", b.String())
}

// docsType is what a key takes, for a table.
func (k *key) docsType() string {
	switch k.kind {
	case text:
		return "text"
	case path:
		return "path"
	case target:
		return "path or URL"
	case address:
		return "host:port"
	case peerAddress:
		return "multiaddr or host:port"
	case peers:
		return "host:port,..."
	case zone:
		return "name, or 0=name,1=name,..."
	case number:
		return "integer, " + k.bounds()
	case size:
		return "size, " + k.bounds()
	case millis:
		return "milliseconds, " + k.bounds()
	case days:
		return "days, " + k.bounds()
	case boolean:
		return "true, false"
	}
	return strings.Join(k.words, ", ")
}

func (k *key) docsFlag() string {
	switch {
	case k.flag == "":
		return ""
	case k.short != "":
		return " (`-" + k.short + "`, `--" + k.flag + "`)"
	}
	return " (`--" + k.flag + "`)"
}

const docsHead = `<!-- Printed by "go test ./cmd/sierradb/cli -update" from cmd/sierradb/cli/keys.go and docs_test.go. -->
# Configuration

` + "`sierradb config`" + ` prints the effective value of every setting and where it comes from; its output
is a configuration file itself. ` + "`sierradb help config <key>`" + ` explains one setting.

Don't redirect that output to the file that is read, because the shell empties the file first.

` + "`sierradb config --check`" + ` opens the users file, the certificates, the secrets and the data directory as a
start would, and exits with 1 if any of them can't be used or a certificate has expired. Run it as the server's user
before a restart. It changes nothing, uses no network, and may run beside the server.

## Sources

The first source that gives a setting wins:

1. flags: those below, or ` + "`--set key=value`" + ` for any setting, which may be repeated;
2. environment variables: ` + "`SIERRADB_`" + ` and the key in upper case with ` + "`_`" + ` for the dot, so
   ` + "`segment.size_bytes`" + ` is ` + "`SIERRADB_SEGMENT_SIZE_BYTES`" + ` and ` + "`dir`" + ` is ` +
	"`SIERRADB_DIR`" + `;
3. one TOML file: that of ` + "`-c`" + ` or ` + "`--config`" + `, else ` + "`./sierradb.toml`" +
	` if it exists. No other place
   is searched;
4. the defaults.

` + "```toml" + `
dir = "/var/lib/sierradb"

[network]
client_address = "127.0.0.1:9090"

[segment]
size_bytes = "64MiB"
` + "```" + `

An unknown key or ` + "`SIERRADB_`" + ` variable, a wrong type and a value out of bounds are errors in every
source, even if another source overrides them.
Variables that Kubernetes makes for a service called sierradb (` + "`SIERRADB_SERVICE_HOST`" + `,
` + "`SIERRADB_PORT=tcp://...`" + ` and so on) are ignored.

**Sizes** are a number of bytes, or a number with B, KiB, MiB or GiB, which needs quotes in a file.
**Paths** are relative to the working directory, also those in a file. ` + "`~`" + ` is the home directory.

The file may be saved in UTF-8 or UTF-16, with the line ends of any system. Quotes and blanks around a value, as
` + "`docker --env-file`" + ` keeps them, don't count, except in ` + "`cluster.name`" + `.

## Settings

| key (flag) | takes | default | meaning |
| --- | --- | --- | --- |
`

const docsTail = `
## Start and stop

An IPv4 address listens on IPv4 only; ` + "`[::]:9090`" + ` and ` + "`:9090`" +
	` listen on both.

The server raises its limit of open files to the hard limit (` + "`ulimit -Hn`" + `). If that is too low for
` + "`limits.connections`" + ` and the files of the database, it lowers ` + "`limits.connections`" +
	`, with a warning. It refuses to start,
and names the number that it needs, unless the limit allows about 30 files and 3 more for each of its buckets. A node of
a cluster needs another 3, and 10 for each other node. The archive needs 24. Near that minimum the server is slower.
Each start checks the limit again, so leave room for the nodes and buckets that may come.

SIGTERM and SIGINT shut the server down gracefully: it accepts no more connections, answers pending commands, gives
clients 5 seconds to read their replies, and closes the directory. A second signal stops it at once, which loses
nothing that was acknowledged. A signal that comes within 500 milliseconds of the first is ignored.

| exit code | when |
| --- | --- |
| 0 | after SIGTERM or SIGINT; when the cluster has removed the node; after help, config and version |
| 1 | the configuration or the start failed, or a second signal came |
| 2 | the command line was not understood; or the program has crashed, and the log ends with its stack |
| 3 | a [tool](tools.md) found corrupt data, or deleted events that are still stored; or [status](tools.md#status) found the cluster degraded or not settled |
| 78 | in place of 1, only under a systemd unit of ` + "`Type=notify`" + `: the node was removed, or its directory is a copy |
`
