//go:build !prevote

package main

import (
	"fmt"

	ww "whitewater"
	"whitewater/goroutines"

	"github.com/hashicorp/raft"
)

// Versions before 1.7 have no PreVote. The options `batch_requests` and `reload` have no effect on them.

func (*server) configureBatching() {}

func (*server) reload() {}

func configurePreVote(*goroutines.Process, *raft.Config) {}

func preVoteCommand(request any) any { panic(fmt.Sprintf("unknown request %T", request)) }

func describePreVoteResponse(response any) ww.Message {
	panic(fmt.Sprintf("unknown response %T", response))
}
