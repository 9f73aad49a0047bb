package main

import "whitewater/machine"

// journal models https://github.com/shaj13/raft/issues/27: the library applies its log again after a restart, and a
// durable store with commands that are not idempotent gets duplicates. Our fix skips by a stored index.
type journal struct{ *database }

func (j journal) apply(index uint64, c command) any {
	if fixed {
		if index <= j.Applied {
			return nil
		}
		j.Applied = index
	}
	j.Values[c.Key]++
	j.commit()
	return nil
}

func serveJournal() {
	serve(machine.Spec[journal]{
		New:     func(env *machine.Env) journal { return journal{openDatabase(env)} },
		Command: commands[journal]("increment"),
		State:   func(j journal) any { return j.Values },
		Durable: true,
	})
}
