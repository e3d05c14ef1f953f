package crashenum

import (
	"slices"

	"sierradb/core"
)

// Scripts returns all scripts.
func Scripts() []Script {
	return slices.Concat(oneVoter(), severalVoters(), withJournal(), ofBackups())
}

// oneVoter are scripts of a replica that is alone in its group.
func oneVoter() []Script {
	return []Script{
		{Name: "create", Meaning: "a bucket is made", MoreRecoveries: 1, run: func(l *life) {
			l.open()
		}},
		{Name: "append", Meaning: "one event, and another one when the commit hint is written", run: func(l *life) {
			l.open()
			l.saveTerm()
			l.commitBatch(singles(1, 200))
			l.saveHint(false)
			l.commitBatch(singles(1, 700))
		}},
		{Name: "bit-flip", Meaning: "a bit of a committed entry flips at rest", run: func(l *life) { corrupt(l, 500) }},
		{Name: "bit-flip-last", Meaning: "a bit of the last committed entry flips at rest", run: func(l *life) {
			corrupt(l, 1300)
		}},
		{Name: "batch", Meaning: "four appends in one write, then two", run: func(l *life) {
			l.startWith(singles(1, 100))
			l.commitBatch(singles(4, 150))
			l.commitBatch(singles(2, 400))
			l.saveHint(false)
		}},
		{Name: "transaction", Meaning: "three events as one, between single ones", run: func(l *life) {
			l.startWith(singles(1, 100))
			l.commitBatch(batch{{3, 350}})
			l.commitBatch(singles(1, 100))
		}},
		{Name: "roll", Meaning: "up to the end of a segment and over it, with space reserved", run: func(l *life) {
			l.startWith(singles(3, 900))
			l.reserve(1, 1100)
			l.commitBatch(singles(1, 700))
			l.reserve(2, 2100)
			l.commitBatch(singles(2, 900))
			l.saveHint(false)
		}},
		{Name: "roll-in-batch", Meaning: "one append that fills three segments", run: func(l *life) {
			l.startWith(singles(1, 900))
			l.commitBatch(singles(6, 1400))
		}},
		{Name: "roll-tail", Meaning: "a roll after entries that are synced and not committed", run: func(l *life) {
			l.startWith(singles(1, 900))
			l.append(singles(2, 900))
			l.sync()
			l.append(singles(2, 900))
			l.append(singles(1, 300))
			l.sync()
			l.commit(4)
			l.saveHint(false)
		}},
		{Name: "in-flight", Meaning: "appends while a barrier is in flight", run: func(l *life) {
			l.startWith(singles(1, 300))
			l.append(singles(1, 500))
			end := l.beginSync()
			l.append(singles(2, 300))
			end()
			l.commit(2)
			end = l.beginSync()
			l.append(singles(1, 400))
			end()
			l.commit(4)
			l.saveHint(false)
		}},
		{Name: "state", Meaning: "terms, votes and commit hints between appends", run: func(l *life) {
			l.open()
			l.saveTerm()
			l.saveTerm()
			l.commitBatch(singles(1, 100))
			l.saveHint(false)
			l.saveTerm()
			l.commitBatch(singles(1, 100))
			l.saveHint(true)
			l.saveHint(false)
			l.saveTerm()
		}},
		{Name: "full-disk", Meaning: "a disk that is full in the middle of an append, and the way back", run: func(l *life) {
			l.startWith(singles(2, 1000))
			l.limitSpace(0)
			l.appendWithoutSpace(singles(3, 1300))
			l.limitSpace(1)
			l.appendWithoutSpace(singles(6, 1300))
			l.freeSpace()
			l.commitBatch(singles(2, 1200))
			l.saveHint(false)
		}},
		{Name: "sync-fails", Meaning: "a sync fails, its pages stay, the process ends", run: func(l *life) {
			failed(l, false)
		}},
		{Name: "sync-drops", Meaning: "a sync fails and the kernel drops its pages", run: func(l *life) { failed(l, true) }},
		{Name: "recover", Meaning: "the process dies with an append pending, and recovers", run: func(l *life) {
			l.startWith(singles(1, 200))
			l.saveHint(false)
			l.append(singles(2, 700))
			l.kill()
			l.open()
			l.saveTerm()
			l.commitBatch(singles(1, 300))
			l.kill()
			l.open()
		}},
		{Name: "replica", Meaning: "a replica over the bucket: its terms, appends in batches, a stop and a new start",
			run: func(l *life) {
				l.open()
				r := newLeader(l)
				r.submit(singles(1, 200))
				r.submit(singles(2, 400))
				r.stop()
				l.kill()
				l.open()
				r = newLeader(l)
				r.submit(singles(1, 300))
			}},
		{Name: "replica-roll", Meaning: "a replica whose log rolls", run: func(l *life) {
			l.open()
			r := newLeader(l)
			r.submit(singles(2, 1000))
			r.submit(singles(2, 1100))
		}},
		{Name: "replica-fails", Meaning: "a sync of a replica fails and drops its pages", run: func(l *life) {
			l.open()
			r := newLeader(l)
			r.submit(singles(1, 200))
			r.failing = true
			r.submit(singles(1, 700))
			l.kill()
			l.open()
			r = newLeader(l)
			r.submit(singles(1, 300))
		}},
		{Name: "first-start", Meaning: "a store of two buckets is made, and takes an append", store: true,
			RecoveriesMax: 1, run: func(l *life) {
				l.open()
				l.saveTerm()
				l.commitBatch(singles(1, 200))
			}},
		{Name: "refused-start", Meaning: "a store is started with other settings, and refuses", store: true,
			run: func(l *life) {
				l.startWith(singles(1, 200))
				l.kill()
				l.startRefused(func(o *core.Options) { o.Buckets = buckets * 2 })
				l.startRefused(func(o *core.Options) { o.Partitions = partitions + 1 })
				l.open()
			}},
	}
}

// failed is a life in which a sync fails; that process appends no more.
func failed(l *life, drop bool) {
	l.startWith(singles(1, 300))
	l.saveHint(false)
	l.append(singles(2, 700))
	l.failSync(drop)
	l.kill()
	l.open()
	l.saveTerm()
	l.commitBatch(singles(1, 400))
}

// corrupt is a life with four entries whose commit is synced, and a bit that flips at
// off.
func corrupt(l *life, off int64) {
	l.startWith(singles(4, 250))
	l.saveHint(true)
	l.flipBit("0000000001.seg", off)
	l.point(func() string { return "the script dies when the bit has flipped" })
	l.kill()
}
