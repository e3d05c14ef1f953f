package crashenum

import (
	"errors"

	"sierradb/core/actor"
	"sierradb/core/journal"
	"sierradb/vfs"
)

// withJournal are scripts of a store whose barriers go through a journal.
func withJournal() []Script {
	scripts := []Script{
		{Name: "journal-start", Meaning: "a journal is begun, and its store closed and opened", run: func(l *life) {
			l.startReserved()
			l.beginJournal()
			l.shareBatch(singles(1, 200))
			l.check("close", l.store.Close())
			l.open()
		}},
		{Name: "journal-append", Meaning: "batches that only the journal has, and a commit hint", run: func(l *life) {
			l.startJournalled()
			l.shareBatch(singles(2, 200))
			l.shareBatch(singles(1, 600))
			l.saveHint(true)
		}},
		{Name: "journal-kill", Meaning: "the process is killed, and the next one redoes the journal", run: func(l *life) {
			l.startJournalled()
			l.setUp(func() { l.shareBatch(singles(2, 300)) })
			l.kill()
			l.open()
		}},
		{Name: "journal-drain", Meaning: "a journal is drained, and its next batch is the shorter", run: func(l *life) {
			l.startJournalled()
			l.setUp(func() {
				l.shareBatch(singles(2, 300))
				l.shareBatch(singles(1, 300))
			})
			l.check("drain", l.store.Journal().Drain())
			l.shareBatch(singles(1, 100))
		}},
		{Name: "journal-synced", Meaning: "a drain finds that the bucket has synced its segment", run: func(l *life) {
			l.startJournalled()
			l.setUp(func() { l.shareBatch(singles(2, 300)) })
			l.syncBatch(singles(1, 100))
			l.check("drain", l.store.Journal().Drain())
			l.shareBatch(singles(1, 100))
		}},
		{Name: "journal-roll", Meaning: "a segment ends whose last frames only the journal has", run: func(l *life) {
			l.startJournalled()
			l.setUp(func() {
				for range 4 {
					l.shareBatch(singles(1, 750))
				}
			})
			l.reserve(1, 900)
			l.commitBatch(singles(1, 800))
			l.saveHint(true)
		}},
		{Name: "journal-truncate", Meaning: "entries that the journal has are replaced", voters: 3, run: func(l *life) {
			l.startJournalled()
			l.setUp(func() {
				l.append(singles(2, 300))
				l.share()
				l.saveTerm()
			})
			l.replace(2, singles(1, 300))
			l.sync()
			l.commit(2)
			l.shareBatch(singles(1, 100))
		}},
	}
	for i := range scripts {
		scripts[i].store = true
		scripts[i].journal = true
		scripts[i].RecoveriesMax = 1
	}
	return scripts
}

// startJournalled sets up a store whose first segment is reserved and synced.
func (l *life) startJournalled() {
	l.startReserved()
	l.setUp(l.beginJournal)
}

func (l *life) startReserved() {
	l.startWith(nil)
	l.setUp(func() {
		l.reserve(1, 200)
		l.commitBatch(singles(1, 100))
	})
}

func (l *life) beginJournal() { l.check("begin the journal", l.store.Journal().Begin()) }

// shareBatch is commitBatch through the journal.
func (l *life) shareBatch(b batch) {
	l.append(b)
	l.share()
	l.commit(uint64(len(l.log)))
}

// syncBatch is commitBatch for a barrier that the journal does not take, and of whose end it hears.
func (l *life) syncBatch(b batch) {
	l.append(b)
	files, dirs := l.b.Unsynced(nil, nil)
	l.syncOwn(files)
	_, err := l.store.Journal().Ended(files, syncAll(l.fs, files, dirs))
	l.check("sync", err)
	l.guaranteed.synced = l.log
	l.guaranteeChanged()
	l.commit(uint64(len(l.log)))
}

// share makes the log durable by a sync of the journal alone.
func (l *life) share() {
	files, dirs := l.b.Unsynced(nil, nil)
	j := l.store.Journal()
	ticket := j.Share(actor.Barrier{Files: files, Dirs: dirs})
	w, env := journal.Writer{Journal: j}, actor.Env{Hooks: actor.NoHooks{}}
	w.Step(&env, &actor.Event{Kind: journal.Await, Body: ticket})
	w.Flush(&env)
	if ticket == 0 || len(env.Out.Barriers) != 1 {
		l.check("share", errors.New("the journal does not take the barrier"))
	}
	l.check("share", syncAll(l.fs, env.Out.Barriers[0].Files, nil))
	l.guaranteed.synced = l.log
	l.guaranteeChanged()
}

// syncOwn tells the journal, if there is one, of a barrier that the bucket carries out itself. The journal seldom
// hears that a barrier has ended, so it takes the later ones as it does when several buckets are busy.
func (r *openBucket) syncOwn(files []vfs.File) {
	if r.store != nil {
		r.store.Journal().Share(actor.Barrier{Files: files, Dirs: []string{bucketDir}})
	}
}
