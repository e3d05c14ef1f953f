package tools

import (
	"strings"
	"testing"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core/access"
	"sierradb/node"
)

func TestImport_RefusesEventsThatAGroupSelects(t *testing.T) {
	t.Chdir(t.TempDir())
	lines := []string{taggedLine(0, "cart-1", ""), taggedLine(1, "order-1", `,"tags":["eu","vip"]`)}
	name := transactionsOf(t, lines)[1].events[0].Name
	f := func(isSelected bool, filter ...any) {
		t.Helper()
		addr := serving(t, node.Options{Buckets: 1})
		do(t, addr, append([]any{"EGROUP", "CREATE", "mail", "FROM", "LATEST"}, filter...)...)
		if !isSelected {
			importLines(t, addr, lines, cmdline.ExitOK, "2 events appended")
			return
		}
		const refusal = `line 2: the consumer groups ["mail"] would deliver`
		importLines(t, addr, lines, cmdline.ExitError, refusal)
		pipeToStdin(t, strings.Join(lines, ""))
		wantStderr(t, cmdline.ExitError, refusal, "import", "-a", addr, "-")
		importLines(t, addr, lines, cmdline.ExitOK, "2 events appended", "--deliver")
		importLines(t, addr, lines, cmdline.ExitOK, "0 events appended and 2 already there")
	}
	f(true, "PREFIX", "order-")
	f(true, "PREFIX", "order-", "EVENTS", "Z,"+name)
	f(true, "PREFIX", "invoice-", "PREFIX", "order-", "TAG", "us", "OR", "TAG", "vip")
	f(false, "PREFIX", "invoice-")
	f(false, "EVENTS", "Other")
	f(false, "TAG", "eu", "TAG", "us")
}

func TestImport_RefusesBesideAGroupThatItsUserCannotSee(t *testing.T) {
	t.Chdir(t.TempDir())
	lines := []string{taggedLine(0, "order-1", "")}
	f := func(rights, prefix string, isRefused bool) {
		t.Helper()
		users, err := access.Parse("default " + rights + "\nops " + access.HashOf("secret").String() + " read=* groups=*\n")
		must(t, err)
		addr := serving(t, node.Options{Buckets: 1, Users: users})
		do(t, "redis://ops:secret@"+addr, "EGROUP", "CREATE", "mail", "PREFIX", prefix, "FROM", "LATEST")
		if !isRefused {
			importLines(t, addr, lines, cmdline.ExitOK, "1 event appended")
			return
		}
		importLines(t, addr, lines, cmdline.ExitError, "may not inspect a group")
		importLines(t, addr, lines, cmdline.ExitOK, "1 event appended", "--deliver")
		importLines(t, addr, lines, cmdline.ExitOK, "1 already there")
	}
	f("read=* write=* groups=billing", "order-", true)
	f("read=order-* write=order-*", "o", true)
	f("read=order-* write=order-*", "invoice-", false)
}

// The check of a file refuses it before the first batch is appended.
func TestImport_RefusesALateJobBeforeItAppends(t *testing.T) {
	t.Chdir(t.TempDir())
	addr := serving(t, node.Options{Buckets: 1})
	do(t, addr, "EGROUP", "CREATE", "mail", "PREFIX", "order-", "FROM", "LATEST")
	lines := append(history(pipelineTransactions), taggedLine(0, "order-1", ""))
	importLines(t, addr, lines, cmdline.ExitError, "nothing was appended")
	if got := exported(t, addr); len(got) > 0 {
		t.Errorf("the store has %d events", len(got))
	}
}
