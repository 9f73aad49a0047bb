package main

import (
	"encoding/json"

	"whitewater/machine"
)

// tasks models https://github.com/weaviate/weaviate/pull/11993: Restore added the snapshot's tasks to the existing
// ones, so a follower that installed a snapshot kept a task that the others had cleaned up.
type tasks struct{ StartedAt map[string]uint64 }

func (t *tasks) apply(index uint64, c command) any {
	if c.Op == "add" {
		t.StartedAt[c.Key] = index
	} else {
		delete(t.StartedAt, c.Key)
	}
	return nil
}

func (t *tasks) restore(snapshot []byte) {
	if fixed {
		t.StartedAt = map[string]uint64{}
	}
	must(json.Unmarshal(snapshot, t))
}

func serveTasks() {
	serve(machine.Spec[*tasks]{
		New:     func(*machine.Env) *tasks { return &tasks{map[string]uint64{}} },
		Command: commands[*tasks]("add", "clean up"),
	})
}
