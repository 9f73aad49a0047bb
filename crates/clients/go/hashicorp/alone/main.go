// Reproduces the findings in hashicorp/raft with its public API alone.
//
//	go run . [FINDING...]
//
// It prints one line per finding, and exits with status 1 if any is present.
package main

import (
	"fmt"
	"os"
	"slices"
)

// A finding's function returns what went wrong, or "" if the library behaved correctly.
type finding struct {
	name string
	run  func() string
}

var findings = []finding{
	{"torn-vote", tornVote},
	{"term-goes-back", termGoesBack},
	{"two-leaders", twoLeaders},
	{"stale-read", staleRead},
	{"nonvoter-confirms-read", nonvoterConfirmsRead},
	{"snapshot-keeps-log", snapshotKeepsLog},
	{"stale-trailing-logs", staleTrailingLogs},
	{"snapshot-boundary", snapshotBoundary},
	{"old-snapshot", oldSnapshot},
	{"old-snapshot-clears-log", oldSnapshotClearsLog},
	{"transfer-never-ends", transferNeverEnds},
	{"pipeline-deadlock", pipelineDeadlock},
	{"removes-itself", removesItself},
	{"unknown-candidate", unknownCandidate},
	{"nonvoter-campaigns", nonvoterCampaigns},
	{"snapshot-loop", snapshotLoop},
	{"batch-timeout", batchTimeout},
}

// attempts allows for a machine that is so busy that a step misses one of the library's timeouts.
const attempts = 3

func main() {
	selected := findings
	if len(os.Args) > 1 {
		selected = nil
	}
	for _, name := range os.Args[1:] {
		at := slices.IndexFunc(findings, func(f finding) bool { return f.name == name })
		if at < 0 {
			fmt.Fprintf(os.Stderr, "error: unknown finding %q\n", name)
			os.Exit(2)
		}
		selected = append(selected, findings[at])
	}
	status := 0
	for _, f := range selected {
		bug, err := f.try()
		for i := 1; err != nil && i < attempts; i++ {
			bug, err = f.try()
		}
		switch {
		case err != nil:
			fmt.Printf("%s: not reproduced: %v\n", f.name, err)
		case bug == "":
			fmt.Printf("%s: ok\n", f.name)
		default:
			fmt.Printf("%s: BUG: %s\n", f.name, bug)
			status = 1
		}
	}
	os.Exit(status)
}

// stepFailed is the panic of a step that did not go as scripted.
type stepFailed struct{ error }

func (f finding) try() (bug string, err error) {
	defer func() {
		switch value := recover().(type) {
		case nil:
		case stepFailed:
			err = value.error
		default:
			panic(value)
		}
	}()
	return f.run(), nil
}

func must(err error) {
	if err != nil {
		panic(stepFailed{err})
	}
}

func require(condition bool, what string) {
	if !condition {
		must(fmt.Errorf("expected that %s", what))
	}
}
