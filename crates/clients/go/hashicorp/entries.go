package main

import (
	"slices"

	ww "whitewater"

	"github.com/hashicorp/raft"
)

// bootstrapIndex is the index of the initial configuration, which precedes the log that Whitewater checks.
const bootstrapIndex = 1

func toMembers(configuration raft.Configuration) *ww.Members {
	members := &ww.Members{}
	for _, server := range configuration.Servers {
		if server.Suffrage == raft.Voter {
			members.Voters = append(members.Voters, nodeOf(server.ID))
		} else {
			members.Learners = append(members.Learners, nodeOf(server.ID))
		}
	}
	return members
}

func toConfiguration(members ww.Members) (configuration raft.Configuration) {
	for i, node := range slices.Concat(members.Voters, members.Learners) {
		server := raft.Server{Suffrage: raft.Voter, ID: serverID(node), Address: address(node)}
		if i >= len(members.Voters) {
			server.Suffrage = raft.Nonvoter
		}
		configuration.Servers = append(configuration.Servers, server)
	}
	return configuration
}

// encoded caches encodeConfiguration for all runs. The library reads the first entry at every start.
var encoded []encodedConfiguration

type encodedConfiguration struct {
	members ww.Members
	data    []byte
}

func encodeConfiguration(members ww.Members) []byte {
	for _, known := range encoded {
		if slices.Equal(known.members.Voters, members.Voters) && slices.Equal(known.members.Learners, members.Learners) {
			return slices.Clone(known.data)
		}
	}
	data := raft.EncodeConfiguration(toConfiguration(members))
	encoded = append(encoded[:min(len(encoded), 15)], encodedConfiguration{members, slices.Clone(data)})
	return data
}

func toEntry(log *raft.Log) ww.Entry {
	entry := ww.Entry{Term: log.Term}
	if log.Type == raft.LogCommand {
		entry.Command = string(log.Data)
	} else if log.Type == raft.LogConfiguration && log.Index > bootstrapIndex {
		entry.Members = toMembers(raft.DecodeConfiguration(log.Data))
	}
	return entry
}

func toLog(stored ww.IndexedEntry, start ww.Start) raft.Log {
	entry, log := stored.Entry, raft.Log{Index: stored.Index, Term: stored.Entry.Term, Type: raft.LogNoop}
	if stored.Index == bootstrapIndex {
		members := start.InitialMembers()
		entry.Members = &members
	}
	if entry.Members != nil {
		log.Type, log.Data = raft.LogConfiguration, encodeConfiguration(*entry.Members)
	} else if entry.Command != "" {
		log.Type, log.Data = raft.LogCommand, []byte(entry.Command)
	}
	return log
}
