// Command dragonboat serves a tally as each kind of dragonboat state machine. Its arguments are the kind, and a bug
// or "none".
package main

import (
	"log"
	"os"

	"whitewater/machine"
	"whitewater/machine/dragonboat"
)

var kind, bug = os.Args[1], os.Args[2]

func main() {
	switch kind {
	case "v3":
		serve(func(*machine.Env) *regularV3 { return &regularV3{regular{newTally()}} })
	case "regular":
		serve(func(*machine.Env) *regular { return &regular{newTally()} })
	case "files":
		serve(func(env *machine.Env) *withFiles { return &withFiles{regular{newTally()}, env.Dir} })
	case "concurrent":
		serve(func(*machine.Env) *concurrent { return &concurrent{newTally()} })
	case "disk":
		serve(func(env *machine.Env) *onDisk { return &onDisk{concurrent{newTally()}, env.Dir} })
	default:
		log.Fatalf("unknown kind %q; choose v3, regular, files, concurrent or disk", kind)
	}
}

func serve[M interface{ counts() any }](create func(*machine.Env) M) {
	dragonboat.Serve(nil, machine.Spec[M]{
		New:     create,
		Command: func(r *machine.Random, _ M) []byte { return []byte(r.Pick("+", "+", "-") + r.Pick("a", "b", "c")) },
		State:   func(m M) any { return m.counts() },
		Durable: kind == "files",
	})
}
