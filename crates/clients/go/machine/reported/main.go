// Command reported serves small models of bugs that were reported in public projects. Each file names its report.
// The models share only the mechanism with those projects, and none of their code.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"

	"whitewater/machine"
)

var models = map[string]func(){
	"etcd-11651":     serveAuthStore,
	"etcd-13766":     serveBackend,
	"nomad-7539":     serveJobTables,
	"nomad-13725":    serveTokens,
	"shaj13-27":      serveJournal,
	"weaviate-11993": serveTasks,
}

// fixed selects the variant without the bug.
var fixed bool

func main() {
	if len(os.Args) != 3 || models[os.Args[1]] == nil || os.Args[2] != "buggy" && os.Args[2] != "fixed" {
		fmt.Fprintln(os.Stderr, "usage: reported MODEL buggy|fixed; main.go lists the models")
		os.Exit(2)
	}
	fixed = os.Args[2] == "fixed"
	models[os.Args[1]]()
}

type command struct {
	Op  string `json:"op"`
	Key string `json:"key,omitempty"`
	At  int64  `json:"at,omitempty"`
}

// commands draws one of the operations on one of three keys.
func commands[M any](operations ...string) func(*machine.Random, M) []byte {
	return func(r *machine.Random, _ M) []byte {
		return machine.JSON(command{Op: r.Pick(operations...), Key: r.Pick("a", "b", "c")})
	}
}

// model is a state machine whose snapshot is its JSON encoding.
type model interface {
	apply(index uint64, c command) any
	restore(snapshot []byte)
}

func serve[M model](spec machine.Spec[M]) {
	spec.Name = os.Args[1] + " (" + os.Args[2] + ")"
	machine.Serve(nil, spec, machine.Calls[M]{
		Apply: func(m M, entries []machine.Entry, respond func(any)) {
			for _, entry := range entries {
				var c command
				must(json.Unmarshal(entry.Command, &c))
				respond(m.apply(entry.Index, c))
			}
		},
		Snapshot: func(m M) (machine.Snapshot, error) {
			data, err := json.Marshal(m)
			return machine.Snapshot{Persist: func(w io.Writer) error {
				_, err := w.Write(data)
				return err
			}}, err
		},
		Restore: func(m M, _, _ uint64, source io.Reader) error {
			data, err := io.ReadAll(source)
			if err == nil {
				m.restore(data)
			}
			return err
		},
	})
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
