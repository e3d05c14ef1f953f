package sim

import (
	"slices"
	"strconv"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/plan"
)

var ekeepWork = &Workload{
	Name: "EKEEP", Weight: 2, Optional: true, Deletes: true,
	Gen: func(g *Gen) *Request {
		if g.Chance(1, 4) {
			return g.understood("EKEEP", choose(g.Rand, nil, []string{g.mixCase("LIST")})...)
		}
		return g.understood("EKEEP", g.policyWords()...)
	},
	Bad: func(g *Gen) [][]byte {
		return append(argv("EKEEP"), choose(g.Rand, argv("s"), argv("PREFIX"), argv("MAXLEN", "1"), argv("MAXAGE", "1000"),
			argv("PREFIX", "s", "MAXLEN"), argv("PREFIX", "s", "MAXLEN", "-1"), argv("PREFIX", "s", "MAXLEN", "0"),
			argv("PREFIX", "s", "MAXAGE", "999"), argv("PREFIX", "s", "MAXAGE", "soon"), argv("PREFIX", "s", "PREFIX", "a"),
			argv("PREFIX", streamID(5)+"longer", "MAXLEN", "1"), argv("PREFIX", "s", "MINVERSION", "1"),
			argv("STREAM", "", "MAXLEN", "1"), argv("STREAM", "s*", "MAXLEN", "1"), argv("PREFIX", "s", "DRYRUN"),
			argv("STREAM", "s0", "PREFIX", "s", "MAXLEN", "1"), argv("LIST", "PREFIX", "s"), argv("STRICT"))...)
	},
	Read:  readKeep,
	Check: (*World).checkKeep,
}

// policyWords draws the words that set, try or remove a retention policy.
func (g *Gen) policyWords() (words []string) {
	id := []rune(g.stream())
	opts := [][2]string{{"PREFIX", string(id[:min(len(id), choose(g.Rand, 0, 1, 2, len(id), len(id), len(id)))])}}
	if g.Chance(1, 3) {
		opts[0] = [2]string{"STREAM", string(id)}
	}
	tries := g.Chance(1, 3)
	if g.Chance(1, 3) {
		opts = append(opts, [2]string{"MAXAGE", choose(g.Rand, "1000", "1001", "2500", "12000", "86400000")})
	}
	if g.Chance(1, 3) || tries && len(opts) == 1 {
		opts = append(opts, [2]string{"MAXLEN", choose(g.Rand, "1", "2", "5", "20")})
	}
	for _, word := range g.shuffled(opts) {
		words = append(words, string(word))
	}
	if g.Chance(1, 3) {
		words = slices.Insert(words, 2*g.Intn(len(opts)+1), g.mixCase("STRICT"))
	}
	if tries {
		words = append(words, g.mixCase("DRYRUN"))
	}
	return words
}

func readKeep(req *Request, _ *plan.Knobs) (err error) {
	d := new(Deletion)
	req.Deletion = d
	d.lists = len(req.Args) == 2 && isOption(req.Args[1], "LIST")
	if len(req.Args) == 1 || d.lists {
		return nil
	}
	r, tries := new(event.Rule), false
	for words := req.Args[1:]; len(words) > 0 && err == nil; words = words[1:] {
		switch option := words[0]; {
		case isOption(option, "STRICT"):
			d.strict = true
		case isOption(option, "DRYRUN"):
			tries = true
		case len(words) > 1:
			words = words[1:]
			err = readPolicyOption(r, option, string(words[0]))
		}
	}
	d.strict = d.strict || r.Exact
	if tries {
		d.tried = r
	} else {
		d.rule = r
		d.writes = true
	}
	return err
}

func readPolicyOption(r *event.Rule, option []byte, value string) (err error) {
	switch {
	case isOption(option, "PREFIX"), isOption(option, "STREAM"):
		r.Prefix = value
		r.Exact = isOption(option, "STREAM")
	case isOption(option, "MAXAGE"):
		r.MaxAge, err = strconv.ParseInt(value, 10, 64)
	default:
		r.MaxLength, err = strconv.ParseUint(value, 10, 64)
	}
	return err
}

// ageStreams sets two rules of which the narrower one has the shorter age, and appends to the streams of
// both and reads them while they expire. These streams are few, so that the others keep their events.
func (w *World) ageStreams() {
	r := actor.NewRand(actor.Mix(w.plan.Seed) + 0xa9e)
	if w.plan.Script != nil || r.Chance(1, 3) {
		return
	}
	rules := [][]string{{"PREFIX", "aged", "MAXAGE", choose(r, "1500", "2000")}, {"PREFIX", "aged-1", "MAXAGE", "1000"}}
	streams := []string{"aged-0", "aged-1", "aged-1"}
	if w.isOrdered() && r.Chance(1, 3) {
		rules[1][0] = "STREAM"
		streams[0] = "aged-10"
	}
	const every = 250 * actor.Millisecond
	for i := range int(plan.SweepPhase / every) {
		w.sched.At(w.began+actor.Instant(i)*every, func() {
			stream := choose(r, streams...)
			switch {
			case w.healed:
			case i < 2*len(rules): // twice, since the first try may come before all nodes are heard
				w.stir(r, "EKEEP", rules[i%len(rules)]...)
			case i%4 == 3:
				w.stir(r, "EKEEP", "PREFIX", "aged", "MAXAGE", "1000", "DRYRUN")
			case i >= 8:
				w.stir(r, "ESCAN", "aged-1", "-", "+")
			}
			if c := choose(r, w.clients[:w.knobs.Clients]...); !w.healed && i < 10 {
				c.queue = append(c.queue, c.gen.appendSecretTo(stream))
				c.wake(0)
			}
		})
	}
}
