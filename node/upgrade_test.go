package node

import (
	"strings"
	"testing"

	"sierradb/core/segment"
)

// Each of these commands needs a format from 3 to 7, which the store gets when it is opened.
func TestUpgrade_AllFeaturesWorkAtOnce(t *testing.T) {
	c, _ := openUpgraded(t, 2, 10)
	if format := c.db.node.Store().Format(); format != segment.FormatMin {
		t.Fatalf("the store has format %d", format)
	}
	if ordered, _ := c.want("", "ECLUSTER STATE").Get("ordered"); ordered.Int != 1 {
		t.Errorf("ordered is %s", &ordered)
	}
	c.want("", "EAPPEND k Made TAG a")
	c.want("MATCHED", "ETAPPEND UNLESS TAG a {k} k Made")
	c.want("", "EGROUP CREATE g PREFIX k")
	c.want("", "EGRELEASE g DELAY 5 "+c.take("k@0 Made")[0])
	for line := range strings.Lines(`EGROUP CREATE tagged EVENTS A OR TAG a
		EGROUP CREATE late PREFIX a PREFIX b AFTER 5
		EGROUP PENDING g
		EGROUP CONSUMERS g
		EGROUP RETRY g ALL
		EGROUP DISCARD g ALL
		EGROUP UPDATE g EVENTS A
		EKEEP STREAM s-7 MAXLEN 1
		ETRIM s-0 MAXLEN 0 ERASE`) {
		c.want("", strings.TrimSpace(line))
	}
}
