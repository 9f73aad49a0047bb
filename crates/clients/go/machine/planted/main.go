// Command planted serves a job queue with leases. Its argument names a planted bug, or a correct variant.
package main

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"whitewater/machine"
	"whitewater/machine/hashicorp"
)

var variants = map[string]string{
	"none":         "correct",
	"disk-ok":      "correct: stores its applied index with the state, and skips older entries",
	"disk-applied": "correct: stores its applied index with the state, and reports it",
	"batch-ok":     "correct: applies batches",
	"members-ok":   "correct: stores the configuration",
	"lock-ok":      "correct: holds its lock from Snapshot until Release",
	"ahead-ok":     "correct: persists the live state, and skips the entries that it then contains",
	"cancel-ok":    "correct: Persist puts a snapshot off, and returns an error",
	"worker-ok":    "correct: executes commands on a goroutine that sleeps",

	"map-order":         "takes the first free job in map order",
	"clock":             "uses the replica's clock for leases",
	"node-id":           "records the replica's ID as a job's owner",
	"omits-field":       "the snapshot lacks the next ID",
	"omits-sessions":    "the snapshot lacks the sessions",
	"merges":            "Restore keeps jobs that the snapshot lacks",
	"shallow-copy":      "the snapshot shares jobs with the live state",
	"no-sessions":       "executes a retried command again",
	"disk-no-index":     "executes stored entries again after a restart",
	"disk-index-first":  "stores the applied index before the state",
	"disk-index-last":   "stores the applied index after the state",
	"disk-trusts-index": "reports its applied index, and relies on the library to skip entries",
	"disk-no-fsync":     "renames a file that it has not synced",
	"disk-cancels":      "skips a command during a shutdown, but stores its index",
	"drops-close-error": "Persist ignores the error of the sink's Close",
	"cancels":           "Persist puts a snapshot off, and returns the nil of Cancel",
	"drops-read-error":  "Restore takes a failed read for an empty snapshot",
	"leader-resets":     "a new leader resets the next ID",
	"clears-first":      "Restore empties the state before it has read the snapshot",
	"new-rule":          "unlike the variant none, replaces an existing job",
	"new-format":        "cannot read the jobs in a snapshot of the variant none",
	"batch-time":        "uses the latest time in a batch for all its commands",
	"batch-responses":   "does not respond to configuration entries",
	"hang":              "keeps its lock after a rejection",
	"panic":             "dereferences a missing job",
	"worker-panic":      "dereferences a missing job on its own goroutine",
}

var variant string

func inFamily(prefix string) bool { return strings.HasPrefix(variant, prefix+"-") }

func main() {
	if len(os.Args) != 2 || variants[os.Args[1]] == "" {
		fmt.Fprintln(os.Stderr, "usage: planted VARIANT; main.go lists the variants")
		os.Exit(2)
	}
	switch variant = os.Args[1]; {
	case inFamily("batch"):
		serve(func(q *queue) batchingQueue { return batchingQueue{q} })
	case inFamily("members"):
		serve(func(q *queue) membersQueue { return membersQueue{q} })
	default:
		serve(func(q *queue) *queue { return q })
	}
}

type fsm interface {
	raft.FSM
	read() stored
	lead(isLeader bool)
	interrupt()
}

func serve[M fsm](wrap func(*queue) M) {
	spec := machine.Spec[M]{
		Name:      "queue (" + variant + ")",
		New:       func(env *machine.Env) M { return wrap(newQueue(env)) },
		Command:   func(r *machine.Random, _ M) []byte { return drawCommand(r) },
		State:     func(m M) any { return m.read().State },
		Invariant: func(m M) error { return checkIDs(m.read().State) },
		Lead:      func(m M, isLeader bool) { m.lead(isLeader) },
		Interrupt: func(m M) { m.interrupt() },
		Durable:   inFamily("disk"),
		// Sessions would mask the bugs in storing the applied index.
		Deduplicates: !inFamily("disk"),
	}
	if variant == "disk-applied" || variant == "disk-trusts-index" {
		spec.Applied = func(m M) uint64 { return m.read().Applied }
	}
	hashicorp.Serve(nil, spec)
}

func drawCommand(r *machine.Random) []byte {
	c := command{Op: r.Pick("add", "add", "take", "fail", "done"), Client: r.Client, Serial: r.Serial}
	if c.Op == "take" {
		c.At = time.Now().Unix()
	} else {
		c.Job = r.Pick("a", "b", "c", "d")
	}
	return machine.JSON(c)
}

func checkIDs(s state) error {
	for _, j := range s.Jobs {
		if j.ID == 0 {
			return errors.New("a job has no ID")
		}
	}
	return nil
}
