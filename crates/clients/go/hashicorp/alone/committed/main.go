// Shows, with the public API of hashicorp/raft 1.8.0 alone, what a restart with RestoreCommittedLogs does.
//
// It prints one line per finding, and exits with status 1 if any is present.
package main

import (
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"github.com/hashicorp/raft"
)

// patience is how long a start or an election may take.
const patience = 3 * time.Second

type fsm struct{}

func (fsm) Apply(*raft.Log) any                 { return nil }
func (fsm) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.New("no snapshots") }
func (fsm) Restore(io.ReadCloser) error         { return errors.New("no snapshots") }

func must(err error) {
	if err != nil {
		log.Print(err)
		os.Exit(2)
	}
}

// start returns nil if NewRaft does not return.
func start(store *raft.InmemCommitTrackingStore, restoresCommitted bool) *raft.Raft {
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput, config.RestoreCommittedLogs = "a", io.Discard, restoresCommitted
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = patience/100, patience/100, patience/100
	_, transport := raft.NewInmemTransport("a")
	started := make(chan *raft.Raft, 1)
	go func() {
		node, err := raft.NewRaft(config, fsm{}, store, store, raft.NewInmemSnapshotStore(), transport)
		must(err)
		started <- node
	}()
	select {
	case node := <-started:
		return node
	case <-time.After(patience):
		return nil
	}
}

func becomesLeader(node *raft.Raft) bool {
	select {
	case <-node.LeaderCh():
		return true
	case <-time.After(patience):
		return false
	}
}

// restart has the only voter commit some commands, and says what is wrong after a restart, or returns "".
func restart(commands int, restoresCommitted bool) string {
	store := raft.NewInmemCommitTrackingStore()
	node := start(store, true)
	must(node.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}}}).Error())
	if !becomesLeader(node) {
		must(errors.New("the first election failed"))
	}
	for range commands {
		must(node.Apply([]byte("x"), 0).Error())
	}
	must(node.Shutdown().Error())

	if node = start(store, restoresCommitted); node == nil {
		return fmt.Sprintf("NewRaft does not return after %d commands", commands)
	}
	defer node.Shutdown()
	if !becomesLeader(node) {
		return fmt.Sprintf("the only voter does not become leader; its configuration is %v", node.GetConfiguration().Configuration().Servers)
	}
	return ""
}

func main() {
	status := 0
	for _, finding := range []struct {
		name     string
		commands int
	}{{"forgets-configuration", 2}, {"start-hangs", 9000}} {
		if control := restart(finding.commands, false); control != "" {
			must(fmt.Errorf("%s: without the setting, %s", finding.name, control))
		}
		if bug := restart(finding.commands, true); bug == "" {
			fmt.Printf("%s: ok\n", finding.name)
		} else {
			fmt.Printf("%s: BUG: %s\n", finding.name, bug)
			status = 1
		}
	}
	os.Exit(status)
}
