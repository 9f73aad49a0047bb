//go:build ignore

package differential

import (
	"net"
	"os"
	"testing"
	"time"

	"whitewater/netrpc"
)

// TestWhitewaterRaft runs the program that the variable PROGRAM names, and ends the run with its outcome.
func TestWhitewaterRaft(*testing.T) {
	netrpc.Run(netrpc.Spec[any]{
		Start: func(node *netrpc.Node) any {
			p := programs[os.Getenv("PROGRAM")]
			if node.Index == 1 {
				listener, err := net.Listen("tcp", node.Addresses[1])
				must(err)
				p.serve(listener)
			} else {
				go func() {
					outcome, _ := p.run(node.Addresses[1])
					// The peer may still be about to refuse the connection.
					time.Sleep(5 * time.Second)
					panic(outcome)
				}()
			}
			return nil
		},
		Inspect:            func(any) netrpc.Inspection { return netrpc.Inspection{Log: []struct{ Term int }{}} },
		MaxElectionTimeout: 300 * time.Millisecond,
	})
}
