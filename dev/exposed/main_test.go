package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestExposed(t *testing.T) {
	t.Chdir(t.TempDir())
	err := os.CopyFS(".", fstest.MapFS{
		"go.mod": {Data: []byte("module sierradb\ngo 1.26.0\n")},
		"node/node.go": {Data: []byte(`package node
			import "sierradb/core"
			type Alias = core.Aliased
			type List[T any] []T
			type inner struct{ Field core.Promoted }
			type Node struct { inner; private core.Private }
			func (Node) Store() (*core.Store, error) { return nil, nil }
			func New(map[core.Key]List[core.FS]) {}
			func private(core.Private) {}`)},
		"core/core.go": {Data: []byte(`package core
			type ( Aliased int; Promoted int; Private int; Key int; Flag int; Bucket int; Store int )
			type FS interface{ Open(Flag) FS }
			const ( Create Flag = 1; Untyped = 2 )
			func (*Store) Bucket() Bucket { return 0 }`)},
	})
	if err != nil {
		t.Fatal(err)
	}
	public, err := load([]string{"node"})
	if err != nil {
		t.Fatal(err)
	}
	const want = "core Aliased, core Create, core FS, core Flag, core Key, core Promoted, core Store"
	if got := strings.Join(exposed(public), ", "); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
