package node

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"sierradb/commands/resp3"
	"sierradb/core/event"
)

func textsOf(v resp3.Value, name string) (texts []string) {
	list, _ := v.Get(name)
	for _, e := range list.Elems {
		texts = append(texts, e.Text())
	}
	return texts
}

// dryRun sends the words of a policy with DRYRUN, and demands its counts of matched streams, streams and events.
func (c *talker) dryRun(policy string, want ...int64) resp3.Value {
	c.t.Helper()
	reply := c.want("", "EKEEP "+policy+" DRYRUN")
	var got []int64
	for _, name := range []string{"matched", "streams", "events"} {
		n, _ := reply.Get(name)
		got = append(got, n.Int)
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("%s counts %v, want %v", policy, got, want)
	}
	return reply
}

func TestKeep_DryRun(t *testing.T) {
	c := openFiltered(t, 2)
	var many []string // more than one lookup lists
	for i := range 1500 {
		many = append(many, "many-{k}"+strconv.Itoa(i), "E", "many-{k}"+strconv.Itoa(i), "E")
	}
	c.want("", "EMAPPEND {k}", many...)
	c.want("", "EMAPPEND {cart-1} cart-1 E cart-1 E cart-1 E")
	c.want("", "EMAPPEND {cart-10} cart-10 E cart-10 E cart-10 E cart-10 E")
	c.want("", "EAPPEND cart-0 E")

	c.dryRun("PREFIX many- MAXLEN 1", 1500, 1500, 1500)
	c.dryRun("STREAM cart-1 MAXLEN 1", 1, 1, 2)
	c.dryRun("PREFIX cart- MAXAGE 86400000", 3, 0, 0)
	examples := textsOf(c.dryRun("PREFIX cart- MAXLEN 3", 3, 1, 1), "examples")
	if len(examples) != 3 || examples[0] != "cart-10" {
		t.Errorf("the examples are %q", examples)
	}
	own := event.PartitionID(c.db.node.Store().Partitions())
	for b := range 2 {
		if bucket, _ := c.db.node.Store().Bucket(event.BucketID(b)); bucket.NextSequence(own) != 0 {
			t.Errorf("the dry runs have left a record in bucket %d", b)
		}
	}

	c.want("", "ETRIM cart-10 MAXLEN 2")
	c.want("", "ETRIM cart-0 MAXLEN 0")
	c.dryRun("PREFIX cart- MAXLEN 1", 2, 2, 3)
	if policies := c.want("", "EKEEP LIST"); len(policies.Elems) > 0 {
		t.Errorf("the dry runs have stored %s", &policies)
	}
}

func TestKeep_Strict(t *testing.T) {
	c := openFiltered(t, 2)
	c.want("", "EKEEP PREFIX log-audit- MAXAGE 86400000")
	c.want("INVALIDARG STRICT: the policy would delete", "EKEEP PREFIX log- MAXAGE 86399999 STRICT")
	c.want("INVALIDARG STRICT: the policy would delete", "EKEEP PREFIX log- MAXLEN 1000 STRICT DRYRUN")
	c.want("", "EKEEP PREFIX log- MAXAGE 86400000 STRICT")
	c.want("INVALIDARG STRICT: a wider policy", "EKEEP PREFIX log-debug- MAXLEN 5 STRICT")
	c.want("INVALIDARG STRICT: a wider policy", "EKEEP STREAM log- MAXLEN 5")
	c.want("", "EKEEP STREAM log- MAXLEN 5 MAXAGE 1000")

	c.want("", "EKEEP PREFIX cart-1 MAXLEN 5 STRICT")
	c.want("", "EAPPEND cart-1 E")
	c.want("", "EKEEP PREFIX cart-1 MAXLEN 5 STRICT")
	c.want("INVALIDARG STRICT: the prefix is the id of a stream", "EKEEP PREFIX cart-1 MAXLEN 6 STRICT")
	c.want("", "EKEEP PREFIX cart-1 STRICT")

	c.want("", "EKEEP PREFIX l MAXLEN 1 FORCE")
	wider := textsOf(c.dryRun("PREFIX log-debug- MAXLEN 5", 0, 0, 0), "overruled_by")
	if want := []string{"l", "log-"}; !slices.Equal(wider, want) {
		t.Errorf("the tried policy is overruled by %q, want %q", wider, want)
	}
	var overruled []string
	for _, policy := range c.want("", "EKEEP LIST").Elems {
		scope := textOf(policy, "prefix") + "/" + textOf(policy, "stream")
		overruled = append(overruled, scope+":"+strings.Join(textsOf(policy, "overruled_by"), ","))
	}
	if want := []string{"l/:", "log-/:l", "/log-:l", "log-audit-/:l"}; !slices.Equal(overruled, want) {
		t.Errorf("the policies are %q, want %q", overruled, want)
	}
	if plain := c.want("", "EKEEP"); len(plain.Elems) != 4 {
		t.Errorf("EKEEP without arguments lists %s", &plain)
	}
	c.want(`NOTFOUND there is no policy for the stream "l" to remove: there is one for PREFIX "l"`, "EKEEP STREAM l")
	c.want("", "EKEEP STREAM log-")
	c.want("NOTFOUND", "EKEEP STREAM log-")
}

func TestKeep_NeedsForceToBreakAPromise(t *testing.T) {
	c := openFiltered(t, 2)
	f := func(cause, policy string) {
		t.Helper()
		c.want("INVALIDARG STRICT: "+cause, "EKEEP "+policy)
		c.want("", "EKEEP "+policy+" FORCE")
		c.want("", "EKEEP "+policy)
	}
	c.want("", "EAPPEND cart-1 E")
	c.want("", "EKEEP STREAM log-1 MAXLEN 9")
	c.want(`NOTFOUND there is no rule for the prefix "log-1" to end: there is one for STREAM`, "EKEEP PREFIX log-1")
	f("the policy would delete events that a narrower", "PREFIX log- MAXLEN 5")
	f("a wider policy", "PREFIX log-audit- MAXAGE 86400000")
	if both := c.want("INVALIDARG STRICT: a wider policy", "EKEEP PREFIX log-audit- MAXLEN 9"); !strings.Contains(
		both.Text(), "Also, the policy would drop a limit") {
		t.Errorf("the refusal lacks its second reason: %s", both.Text())
	}
	f("the prefix is the id of a stream", "PREFIX cart-1 MAXLEN 9")
	c.want("", "EKEEP PREFIX customer- MAXAGE 86400000")
	f("the policy would drop a limit", "PREFIX customer- MAXLEN 9")
	c.want("", "EKEEP PREFIX customer- MAXAGE 86400000 MAXLEN 5")
	f("the policy would drop a limit", "PREFIX customer- MAXAGE 86400000")
	c.want("", "EKEEP PREFIX customer-")
}

func TestKeep_RefusesAnAgeInSeconds(t *testing.T) {
	c := openFiltered(t, 1)
	const refusal, day = "INVALIDARG STRICT: MAXAGE counts milliseconds", 86400
	for _, seconds := range []int{3600, day / 2, day, 7 * day, 30 * day, 90 * day, 100 * day, 365 * day, 3650 * day} {
		c.want(refusal, "EKEEP PREFIX a- MAXAGE "+strconv.Itoa(seconds))
	}
	c.want("", "EKEEP PREFIX a- MAXAGE 86400 DRYRUN") // the clients have no FORCE for a dry run
	for _, millis := range []int{1000, 1500, 18_000, 90_000, 900_000, 3 * 3600_000, day * 1000, 365 * day * 1000} {
		c.want("", "EKEEP PREFIX a- MAXAGE "+strconv.Itoa(millis))
	}
	c.want("", "EKEEP PREFIX a- MAXAGE 86400 FORCE")
	c.want("", "EKEEP PREFIX a- MAXAGE 86400")
}

func TestKeep_CancelsNoTimeouts(t *testing.T) {
	c := openFiltered(t, 2)
	c.want("", "EGROUP CREATE plain FROM 0")
	c.want("", "EGROUP CREATE first FROM 0 PREFIX order- PREFIX trial- AFTER 60000")
	f := func(policy string, want ...string) {
		t.Helper()
		if got := textsOf(c.dryRun(policy, 0, 0, 0), "missed_by"); !slices.Equal(got, want) {
			t.Errorf("%s is missed by %q, want %q", policy, got, want)
		}
	}
	f("PREFIX t MAXAGE 60000", "first")
	f("PREFIX trial-eu- MAXAGE 1000", "first")
	f("STREAM order-1 MAXAGE 1000", "first")
	f("PREFIX trial- MAXAGE 60001")
	f("PREFIX trial- MAXLEN 1")
	f("PREFIX cart- MAXAGE 1000")
	f("STREAM t MAXAGE 1000")

	c.want("INVALIDARG STRICT: the policy would delete events before their timeouts", "EKEEP PREFIX trial- MAXAGE 30000")
	c.want("", "EKEEP PREFIX trial- MAXAGE 30000 FORCE")
	c.want("", "EGROUP CREATE first PREFIX order- PREFIX trial- AFTER 60000")
	c.want("INVALIDARG STRICT: a retention policy would delete", "EGROUP CREATE second FROM 0 AFTER 60000")
	c.want("", "EGROUP CREATE second FROM 0 AFTER 60000 FORCE")
	c.want("", "EGROUP CREATE short FROM 0 AFTER 1000")
}

func TestKeep_PausedIsReported(t *testing.T) {
	db, err := Open(t.TempDir(), Options{Buckets: 1, KeepPaused: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if warnings := strings.Join(db.Report().Warnings, "\n"); !strings.Contains(warnings, "keep.paused is set") {
		t.Errorf("the warnings are %q", warnings)
	}
	if text := connect(t, db).want("", "ECLUSTER"); !strings.Contains(text.String(), "keep.paused is set on node 0") {
		t.Errorf("ECLUSTER says %s", &text)
	}
}
