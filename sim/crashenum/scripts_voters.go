package crashenum

// severalVoters are scripts of a replica whose group has more voters: other leaders replace its
// entries, others commit what it has not synced, and it has promised what it synced.
func severalVoters() []Script {
	scripts := []Script{
		{Name: "truncate", Meaning: "another leader's entries in place of an uncommitted tail", run: func(l *life) {
			l.startWith(singles(2, 200))
			l.append(singles(2, 300))
			l.sync()
			l.saveTerm()
			l.replace(3, singles(1, 250))
			l.sync()
			l.append(singles(1, 300))
			l.sync()
			l.commit(4)
		}},
		{Name: "truncate-roll", Meaning: "an uncommitted tail is replaced over two rolls", RecoveriesMax: 1,
			run: func(l *life) {
				l.startWith(singles(2, 1100))
				l.setUp(func() {
					l.append(singles(6, 1200))
					l.sync()
					l.saveTerm()
				})
				l.replace(3, singles(3, 1000))
				l.sync()
				l.commit(5)
			}},
		{Name: "truncate-unsynced", Meaning: "a tail is replaced that no sync covered", run: func(l *life) {
			l.startWith(singles(1, 300))
			l.append(singles(2, 600))
			l.saveTerm()
			l.replace(2, singles(1, 600))
			l.sync()
			l.commit(2)
		}},
		{Name: "truncate-terms", Meaning: "a tail of three terms is replaced from its middle, by a shorter one",
			run: func(l *life) {
				l.startWith(singles(1, 100))
				l.setUp(func() {
					for range 3 {
						l.append(singles(2, 300))
						l.sync()
						l.saveTerm()
					}
				})
				l.replace(5, singles(1, 300))
				l.sync()
				l.replace(4, singles(3, 200)) // the same leader goes back further
				l.sync()
				l.commit(6)
			}},
		{Name: "truncate-border", Meaning: "entries on both sides of a segment's border are replaced, then those after it",
			run: func(l *life) {
				l.startWith(singles(2, 900))
				l.setUp(func() {
					l.append(singles(5, 900)) // the second segment begins with entry 5
					l.sync()
					l.saveTerm()
				})
				l.replace(4, singles(2, 1300)) // and now, too
				l.sync()
				l.saveTerm()
				l.replace(5, singles(1, 100)) // this one fits into the first
				l.sync()
				l.commit(5)
			}},
		{Name: "older-term-returns", Meaning: "a new leader has an older entry than this replica, of the same size",
			run: func(l *life) {
				l.startWith(singles(1, 100))
				l.setUp(func() {
					l.saveTerm()
					l.append(singles(3, 300))
					l.sync()
					l.saveTerm()
				})
				term := l.term
				l.term = 1
				l.replace(2, singles(1, 300))
				l.sync()
				l.term = term
				l.append(singles(1, 300))
				l.sync()
				l.commit(3)
			}},
		{Name: "truncate-full", Meaning: "a disk that is full while a tail is replaced, and the way back",
			RecoveriesMax: 1, run: func(l *life) {
				l.startWith(singles(2, 1000))
				l.setUp(func() {
					l.append(singles(2, 1000))
					l.sync()
					l.saveTerm()
				})
				l.limitSpace(0)
				l.appendWithoutSpace(singles(6, 1300))
				l.replace(3, singles(1, 900)) // it needs no more space than what it replaces
				l.sync()
				l.freeSpace()
				l.append(singles(2, 1200))
				l.sync()
				l.commit(5)
			}},
		{Name: "catch-up", Meaning: "a batch whose entries say that earlier ones of it are committed", run: func(l *life) {
			l.startWith(singles(1, 100))
			l.committedElsewhere(4)
			l.append(singles(3, 400))
			l.sync()
			l.committedElsewhere(8)
			l.append(singles(4, 600)) // over a border
			l.sync()
			l.commit(7)
			l.saveHint(false)
			l.append(singles(1, 100))
		}},
		{Name: "catch-up-replaces", Meaning: "such a batch in place of entries that were synced", run: func(l *life) {
			l.startWith(singles(1, 100))
			l.setUp(func() {
				l.append(singles(2, 400))
				l.sync()
				l.append(singles(2, 400))
				l.sync()
				l.saveTerm()
			})
			l.committedElsewhere(4)
			l.replace(2, singles(3, 500))
			l.sync()
			l.append(singles(1, 100))
		}},
		{Name: "bit-flip-promised", Meaning: "a bit flips in an entry that was synced and is not committed",
			run: func(l *life) {
				l.startWith(singles(2, 250))
				l.append(singles(1, 250))
				l.sync()
				l.append(singles(1, 250))
				l.saveHint(true) // with it, raft.state says durably that the one before was synced
				l.flipBit("0000000001.seg", 1000)
				l.point(func() string { return "the script dies when the bit has flipped" })
				l.kill()
			}},
		{Name: "form-cluster", Meaning: "the store of one of three nodes is made and formed, and takes an append",
			store: true, RecoveriesMax: 1, run: func(l *life) {
				l.setUp(l.open)
				l.form()
				l.saveTerm()
				l.commitBatch(singles(1, 200))
			}},
		{Name: "first-start-cluster", Meaning: "the store of one of three nodes is made", store: true, RecoveriesMax: 1,
			run: func(l *life) {
				l.open()
			}},
	}
	for i := range scripts {
		scripts[i].voters = 3
	}
	return scripts
}
