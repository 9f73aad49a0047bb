//go:build prevote

package main

import (
	ww "whitewater"
	"whitewater/goroutines"

	"github.com/hashicorp/raft"
)

func init() {
	options = append(options, "pre_vote")
	codec.Types["RequestPreVote"] = raft.RequestPreVoteRequest{}
	codec.Types["RequestPreVoteResponse"] = &raft.RequestPreVoteResponse{}
}

func configurePreVote(p *goroutines.Process, c *raft.Config) {
	c.PreVoteDisabled = p.Option("pre_vote", 1) == 0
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
