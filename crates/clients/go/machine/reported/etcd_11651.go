package main

import "whitewater/machine"

// authStore models https://github.com/etcd-io/etcd/issues/11651, fixed by https://github.com/etcd-io/etcd/pull/11652:
// changes to permissions did not save the applied index. A restart applied them again, and that member's auth
// revision then differed from the others'.
type authStore struct{ *database }

func (s authStore) apply(index uint64, c command) any {
	if c.Op == "grant" {
		s.Values["auth revision"]++
	} else {
		s.Values[c.Key] = int(index)
	}
	if c.Op == "put" || fixed {
		s.Applied = index
	}
	s.commit()
	return nil
}

func serveAuthStore() {
	serve(machine.Spec[authStore]{
		New:     func(env *machine.Env) authStore { return authStore{openDatabase(env)} },
		Command: commands[authStore]("put", "grant"),
		State:   func(s authStore) any { return s.Values },
		Applied: func(s authStore) uint64 { return s.Applied },
		Durable: true,
	})
}
