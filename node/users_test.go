package node

import (
	"testing"

	"sierradb/core/access"
)

func TestUsage_DropsRemovedUsers(t *testing.T) {
	parse := func(text string) *access.Users {
		users, err := access.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		return users
	}
	db, err := OpenMemory(Options{Users: parse("default read=*\njob " + access.HashOf("pw").String() + " read=*\n")})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	stays, leaves := connect(t, db), connect(t, db)
	stays.want("", "ESVER a")
	leaves.want("", "AUTH job pw")
	db.SetUsers(parse("default read=*\n"))
	stays.want("", "ECLUSTER") // is answered after the users were taken
	db.Disconnect(leaves.id)
	db.Disconnect(stays.id)
	if usage := db.Usage(); len(usage) != 1 || usage[0].User != access.DefaultName {
		t.Errorf("the usage is %+v, want only that of the default user", usage)
	}
}
