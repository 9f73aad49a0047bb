package main

import (
	"encoding/json"

	"whitewater/machine"
)

// jobTables models https://github.com/hashicorp/nomad/issues/7539: the table of scaling policies, which is derived
// from the jobs, was neither in the snapshot nor rebuilt by a restore.
type jobTables struct {
	jobs     map[string]uint64
	policies map[string]uint64
}

func newJobTables(*machine.Env) *jobTables {
	return &jobTables{map[string]uint64{}, map[string]uint64{}}
}

func (t *jobTables) apply(index uint64, c command) any {
	delete(t.jobs, c.Key)
	delete(t.policies, c.Key)
	if c.Op != "deregister" {
		t.jobs[c.Key] = index
	}
	if c.Op == "register with policy" {
		t.policies[c.Key] = index
	}
	return nil
}

func (t *jobTables) persistedTables() map[string]map[string]uint64 {
	tables := map[string]map[string]uint64{"jobs": t.jobs}
	if fixed {
		tables["policies"] = t.policies
	}
	return tables
}

func (t *jobTables) MarshalJSON() ([]byte, error) { return json.Marshal(t.persistedTables()) }

func (t *jobTables) restore(snapshot []byte) {
	*t = *newJobTables(nil)
	tables := struct{ Jobs, Policies *map[string]uint64 }{&t.jobs, &t.policies}
	must(json.Unmarshal(snapshot, &tables))
}

func serveJobTables() {
	serve(machine.Spec[*jobTables]{
		New:     newJobTables,
		Command: commands[*jobTables]("register", "register with policy", "deregister"),
	})
}
