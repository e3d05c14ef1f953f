package clients

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

// shopTables stands for the migrations of a shop.
const shopTables = `CREATE TABLE totals (stream TEXT PRIMARY KEY, cents INT); CREATE TABLE requests (id SERIAL);` +
	createCheckpoints

// typeScriptShop is the module that the recipes in TypeScript import.
const typeScriptShop = `import { eventType, json, SierraDB } from 'sierradb';
	export const db = new SierraDB(process.env.EVENTS);
	export const Paid = eventType('Paid', json<{ cents: number }>());`

func runModelORMs(t *testing.T, programs modelPrograms, pg *postgresServer) {
	for _, orm := range []struct{ heading, name string }{{"Drizzle", "drizzle"}, {"Kysely", "kysely"}} {
		t.Run(orm.heading, func(t *testing.T) {
			s := newShop(t, programs, pg, orm.heading)
			s.sql("execute", shopTables)
			s.installTypeScript()
			// The compiler checks the recipe, which so needs no cast, and writes it as JavaScript.
			s.complete("node", "node_modules/typescript/bin/tsc", "--strict", "--skipLibCheck", "--module", "nodenext",
				"--types", "node", "sales.ts")
			program := []string{"node", "main.mjs", orm.name}
			s.wantTotals(s.failOver(program, program), 3, 5)

			s.sql("execute", "DELETE FROM requests")
			s.complete(append(program, "nested")...)
			if got, want := s.sql("query", "SELECT count(*)::text FROM requests"),
				fmt.Sprint(5*shopStreams); got != want {
				t.Errorf("the transactions of the handlers have left %s rows, want %s", got, want)
			}
		})
	}
	t.Run("GORM", func(t *testing.T) {
		s := newShop(t, programs, pg, "GORM")
		s.sql("execute", shopTables)
		root, err := filepath.Abs("../../../..")
		s.ok(err)
		e2e.Compile(t, "go", "-C", s.dir, "mod", "edit", "-replace=sierradb="+root)
		e2e.Compile(t, "go", "-C", s.dir, "build")
		program := []string{filepath.Join(s.dir, "shop")}
		s.wantTotals(s.failOver(program, program), 3, 5)
	})
}

// installTypeScript gives the shop the packages of the example service, and Kysely.
func (s *shop) installTypeScript() {
	modules, example := s.dir+"/node_modules/", e2e.ClientTool(s.T, "TYPESCRIPT_EXAMPLE")+"/node_modules/"
	s.ok(os.Mkdir(modules, 0o700))
	for _, name := range []string{"@types", "drizzle-orm", "pg", "sierradb", "typescript"} {
		s.ok(os.Symlink(example+name, modules+name))
	}
	s.ok(os.Symlink(os.Getenv("NODE_PATH")+"/kysely", modules+"kysely"))
	s.ok(os.WriteFile(s.dir+"/package.json", []byte(`{"type": "module"}`), 0o600))
	s.ok(os.WriteFile(s.dir+"/shop.ts", []byte(typeScriptShop), 0o600))
}

// complete runs a command, which must succeed.
func (s *shop) complete(line ...string) {
	s.Helper()
	if said, err := s.command(line...).CombinedOutput(); err != nil {
		s.Fatalf("%v: %v\n%s", line, err, said)
	}
}
