package main

import "whitewater/machine"

// backend models https://github.com/etcd-io/etcd/issues/13766, whose cause is in the postmortem
// https://github.com/etcd-io/etcd/pull/13967: the applied index was not saved atomically with the entry's changes,
// so a crash could leave a member that skips the entry.
type backend struct{ *database }

func (b backend) apply(index uint64, c command) any {
	if !fixed {
		b.Applied = index
	}
	// A periodic commit may run at any moment outside a transaction.
	b.commit()
	b.Values["revision"]++
	b.Values[c.Key] = b.Values["revision"]
	b.Applied = index
	b.commit()
	return b.Values["revision"]
}

func serveBackend() {
	serve(machine.Spec[backend]{
		New:     func(env *machine.Env) backend { return backend{openDatabase(env)} },
		Command: commands[backend]("put"),
		State:   func(b backend) any { return b.Values },
		Applied: func(b backend) uint64 { return b.Applied },
		Durable: true,
	})
}
