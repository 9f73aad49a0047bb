//go:build prevote

package main

import (
	ww "whitewater"
	"whitewater/goroutines"

	"github.com/hashicorp/raft"
)

// This file has what needs version 1.7 or later: PreVote, and two older features that 1.1.2 lacks.

func init() {
	options = append(options, "pre_vote")
	codec.Types["RequestPreVote"] = raft.RequestPreVoteRequest{}
	codec.Types["RequestPreVoteResponse"] = &raft.RequestPreVoteResponse{}
}

func configurePreVote(p *goroutines.Process, c *raft.Config) {
	c.PreVoteDisabled = p.Option("pre_vote", 1) == 0
}

func (s *server) configureBatching() { s.config.BatchApplyCh = s.habits.batchesRequests }

// reload alternates between the configured number of trailing logs and a higher one.
func (s *server) reload() {
	const extraLogs = 5
	settings := s.raft.ReloadableConfig()
	if settings.TrailingLogs == s.config.TrailingLogs {
		settings.TrailingLogs += extraLogs
	} else {
		settings.TrailingLogs = s.config.TrailingLogs
	}
	must(s.raft.ReloadConfig(settings))
}

func (t *transport) RequestPreVote(
	to raft.ServerID, _ raft.ServerAddress, request *raft.RequestPreVoteRequest, response *raft.RequestPreVoteResponse,
) error {
	return call(t, to, ww.Message{Kind: "PreVote", Term: request.Term}, *request, response)
}

func preVoteCommand(request any) any {
	command := request.(raft.RequestPreVoteRequest)
	return &command
}

func describePreVoteResponse(response any) ww.Message {
	r := response.(*raft.RequestPreVoteResponse)
	return ww.Message{Kind: "PreVoteReply", Term: r.Term, Granted: r.Granted}
}
