// Bank is a SierraDB server with one more command, BANK.WITHDRAW.
package main

import (
	"sierradb/cmd/sierradb/cli"
	"sierradb/commands"
)

func main() { cli.Main(cli.Options{Commands: allCommands()}) }

func allCommands() *commands.Set {
	set := commands.Builtin()
	set.Add(Withdraw)
	return set
}
