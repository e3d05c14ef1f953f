package cli

import (
	"fmt"
	"strings"
	"testing"
)

// TestDocs compares docs/reference/config.md with the table of keys.
func TestDocs(t *testing.T) {
	var b strings.Builder
	b.WriteString(strings.ReplaceAll(docsHead, "^", "`"))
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
	b.WriteString("\nThe server still accepts these settings, but they have no effect, and it warns of them:\n")
	b.WriteString(strings.Join(unused, ", ") + ".\n")
	b.WriteString(strings.ReplaceAll(docsTail, "^", "`"))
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
	case networks:
		return "address or network,..."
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

// docsHead and docsTail have ^ for each backquote.
const docsHead = `<!-- Printed by "go test ./cmd/sierradb/cli -update" from cmd/sierradb/cli/keys.go and docs_test.go. -->
# Configuration

^sierradb config^ prints the value of every setting, and where that value comes from. ^sierradb help config <key>^
explains one setting.

The output of ^sierradb config^ is a valid configuration file. But don't redirect it to the file that the command reads,
such as ^sierradb.toml^: the shell empties that file before the command starts, so your settings would be lost.

Before you restart a server, run ^sierradb config --check^ as the server's user. It opens the users file, the
certificates, the secrets and the data directory as a start would. It exits with 1 if one of them can't be used, or if a
certificate has expired. In a cluster, it also asks the running nodes whether they can work with this release. On Linux,
it names the clients that are connected now, but that the new settings would
[refuse](../operating/security.md#who-may-connect). The check changes nothing, so you can run it beside the running
server.

## Sources

A setting can come from four sources. If several have it, the first in this list wins:

1. **A flag**: one of those in the table below, or ^--set key=value^ for any setting. You can repeat ^--set^.
2. **An environment variable**, whose name is ^SIERRADB_^ and the key in upper case, with ^_^ for the dot. So
   ^segment.size_bytes^ is ^SIERRADB_SEGMENT_SIZE_BYTES^, and ^dir^ is ^SIERRADB_DIR^.
3. **One TOML file**, such as the one below. The server reads the file that ^-c^ or ^--config^ names, or else
   ^./sierradb.toml^ if that exists. It searches no other place.
4. **The default.**

^^^toml
dir = "/var/lib/sierradb"

[network]
client_address = "127.0.0.1:9090"

[segment]
size_bytes = "64MiB"
^^^

The server refuses to start if any source has an unknown key, an unknown ^SIERRADB_^ variable, or a value of the wrong
type or out of bounds. That holds even if another source overrides the value. The only unknown variables that it ignores
are those that Kubernetes makes for a service called sierradb, such as ^SIERRADB_SERVICE_HOST^ and
^SIERRADB_PORT=tcp://...^.

- **An empty flag or variable is refused** for ^auth.users^, ^backup.to^, the certificates and the cluster's secret,
  because an empty value usually means that a shell variable was not set. For any other setting, an empty value is
  refused only if it would override a value from another source, such as the file. To run without a setting, leave it
  out.
- **A size** is a number of bytes, or a number with the unit B, KiB, MiB or GiB. In a file, a size with a unit needs
  quotes.
- **A relative path** begins at the server's working directory, even if it stands in a file. ^~^ is the home directory.
- **Quotes and blanks around a value are ignored**, because ^docker --env-file^ passes them on. The exception is
  ^cluster.name^, where they are part of the value.
- **The file** may be in UTF-8, or in UTF-16 with a byte order mark. It may have the line ends of any system.

## Settings

| key (flag) | takes | default | meaning |
| --- | --- | --- | --- |
`

const docsTail = `
## Start and stop

With an IPv4 address such as the default ^0.0.0.0:9090^, the server listens only on IPv4. To listen on IPv6, too, write
^[::]:9090^ or ^:9090^.

If root runs the server or a tool, the files that it creates belong to the owner of their directory, and not to root.

A node of a cluster that starts without a users file waits up to 3 seconds, to learn whether the other nodes have users.
If they do, it does not report itself as ready.

Once a node has started, [^/readyz^](../operating/monitoring.md#probes) answers 503 only in these cases:

- The node is shutting down.
- No bucket at all has a leader, as far as it knows.
- It has hung for five seconds, in a sync of its disk or in one of its buckets.
- It was started without a users file, although other nodes have one.

HAProxy's default check, ^OPTIONS /^, gets the same answer as ^/readyz^. The probes ^/readyz^ and ^/healthz^ accept the
method ^OPTIONS^, too.

SIGTERM and SIGINT shut the server down gracefully. It accepts no more connections, answers the pending commands, gives
clients 5 seconds to read their replies, and closes the directory. With an archive, it also waits up to 3 seconds to
upload the last events. A second signal stops the server at once, which loses nothing that was acknowledged. The second
signal is ignored if it comes within 500 milliseconds of the first.

| exit code | when |
| --- | --- |
| 0 | The server has stopped after SIGTERM or SIGINT, or because the cluster has removed the node. Or ^help^, ^config^ or ^version^ has succeeded. |
| 1 | The configuration is wrong, the start has failed, or a second signal has stopped the server. |
| 2 | The command line is invalid. Or the program has crashed, and the log ends with its stack. |
| 3 | A [tool](tools.md) has found corrupt data, or deleted events that are still stored. Or [status](tools.md#status) has found one of the faults that its help lists. |
| 78 | A restart would not help, because the node was removed, or its directory is a copy. The server uses this code only under a systemd unit of ^Type=notify^, and otherwise 1. |

### Open files

At each start, the server raises its limit of open files to the hard limit, which ^ulimit -Hn^ shows. If the hard limit
is too low for both ^limits.connections^ and the files of the database, the server lowers ^limits.connections^, and logs
a warning.

To find how many open files the server needs at least, add up the rows of the table below. If the hard limit is below
that sum, the server refuses to start, and names the limit that it needs. If the limit is just above the sum, the server
is slower. Leave room for nodes and buckets that you may add later.

| for | open files |
| --- | --- |
| the server | about 30 |
| each of its buckets | 3 |
| a node of a cluster | 3, and 10 for each other node |
| the archive | 24 |

### A temporary server

^sierradb --temporary^ runs a server for [tests](../guides/testing.md), in a new directory that it deletes at its end.
It runs in a process group of its own, so it can still delete that directory if the test's process group is killed. To
save disk space, its segments have 72 MiB in place of 256 MiB, which still holds the largest transaction that the
default limits allow.

### The scrub and the page cache

The scrub is the background check of all checksums, which runs every ^scrub.days^. To find corruption, it must read each
file from the disk itself, and not from the page cache. So it uses direct I/O if the file system reports support for
that, as ext4 and XFS do from Linux 6.1 on. Otherwise the scrub evicts the file from the page cache.
`
