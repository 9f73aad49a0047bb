package main

import (
	"encoding/json"
	"time"

	"whitewater/machine"
)

const tokenSeconds = 600

// tokens models the bug of Nomad's pull request 13725, as its fix https://github.com/hashicorp/nomad/pull/13737
// describes it: the entry that expires one-time tokens had no timestamp from the leader, so servers could disagree.
type tokens struct{ ExpiresAt map[string]int64 }

func (t *tokens) apply(_ uint64, c command) any {
	if c.Op == "create" {
		t.ExpiresAt[c.Key] = c.At + tokenSeconds
		return nil
	}
	if !fixed {
		c.At = time.Now().Unix()
	}
	for token, expiresAt := range t.ExpiresAt {
		if expiresAt <= c.At {
			delete(t.ExpiresAt, token)
		}
	}
	return nil
}

func (t *tokens) restore(snapshot []byte) {
	t.ExpiresAt = map[string]int64{}
	must(json.Unmarshal(snapshot, t))
}

func serveTokens() {
	serve(machine.Spec[*tokens]{
		New: func(*machine.Env) *tokens { return &tokens{map[string]int64{}} },
		Command: func(r *machine.Random, _ *tokens) []byte {
			return machine.JSON(command{r.Pick("create", "expire"), r.Pick("a", "b", "c"), time.Now().Unix()})
		},
	})
}
