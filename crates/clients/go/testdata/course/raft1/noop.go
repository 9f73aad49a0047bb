package raft

import (
	"os"

	core "6.5840/core"
)

// noOp selects how the service sees a no-op: as the command "nil" (the default), "text" or "number"; as a message
// that is "invalid"; "omitted" from applyCh; or omitted and "uncounted" in the indexes on applyCh.
var noOp = os.Getenv("NO_OP")

func value(command string) any {
	switch {
	case command != "":
		return command
	case noOp == "text":
		return "no-op"
	case noOp == "number":
		return -1
	}
	return nil
}

// numbering maps log indexes to those on applyCh.
type numbering struct {
	last    int
	indexes map[int]uint64
}

// snapshotNumbers has the index on applyCh for each snapshot's data. A real solution would store and send it.
var snapshotNumbers = map[string]int{}

// numberOf returns the index on applyCh of an entry in the log.
func numberOf(node *core.Node, index uint64) int {
	if noOp != "uncounted" || index == 0 {
		return int(index)
	}
	number := snapshotNumbers[node.Snapshot.Data]
	for _, entry := range node.Log[:index-node.Snapshot.Index] {
		if entry.Command != "" {
			number++
		}
	}
	return number
}

func (n *numbering) next(index uint64) int {
	if n.last++; noOp != "uncounted" {
		n.last = int(index)
	}
	n.indexes[n.last] = index
	return n.last
}

func (n *numbering) compact(number int, data string) uint64 {
	snapshotNumbers[data] = number
	return n.indexes[number]
}

func (n *numbering) restore(snapshot core.Snapshot) int {
	if n.indexes == nil {
		n.indexes = map[int]uint64{}
	}
	if n.last = int(snapshot.Index); noOp == "uncounted" {
		n.last = snapshotNumbers[snapshot.Data]
	}
	return n.last
}
