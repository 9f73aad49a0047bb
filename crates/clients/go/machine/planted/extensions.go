package main

import "github.com/hashicorp/raft"

// batchingQueue is a raft.BatchingFSM.
type batchingQueue struct{ *queue }

func (q batchingQueue) ApplyBatch(logs []*raft.Log) []any {
	var responses []any
	for _, log := range logs {
		if log.Type != raft.LogCommand {
			if variant != "batch-responses" {
				responses = append(responses, nil)
			}
			continue
		}
		c := decode(log)
		if variant == "batch-time" {
			c.At = latestTime(logs)
		}
		responses = append(responses, q.apply(log.Index, c))
	}
	return responses
}

func latestTime(logs []*raft.Log) (latest int64) {
	for _, log := range logs {
		if log.Type == raft.LogCommand && decode(log).At > latest {
			latest = decode(log).At
		}
	}
	return latest
}

// membersQueue is a raft.ConfigurationStore.
type membersQueue struct{ *queue }

func (q membersQueue) StoreConfiguration(_ uint64, configuration raft.Configuration) {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	q.State.Voters = len(configuration.Servers)
}
