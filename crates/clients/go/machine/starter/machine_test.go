package store

import (
	"testing"

	"whitewater/machine"
	"whitewater/machine/hashicorp"
)

// Run this with `whitewater test`. Under `go test`, it is skipped here, and TestWhitewater runs it.
// To see a failure, start Restore in fsm.go with `values := f.values`.
func TestMachine(t *testing.T) {
	hashicorp.Serve(t, machine.Spec[*fsm]{
		New: func(*machine.Env) *fsm { return newFSM() },
		// Text draws awkward strings: a few in each run, so that commands interact.
		Command: func(r *machine.Random, _ *fsm) []byte {
			c := command{Op: r.Pick("set", "append", "delete"), Key: r.Text()}
			if c.Op != "delete" {
				c.Value = r.Text()
			}
			return machine.JSON(c)
		},
	})
}
