package hashicorp

import (
	"errors"
	"fmt"
)

const maxNode = 3

var (
	keyCurrentTerm  = []byte("CurrentTerm")
	keyLastVoteTerm = []byte("LastVoteTerm")
	keyLastVoteCand = []byte("LastVoteCand")
)

// isFailure is false for a missing key. The library recognizes that by the exact text, so a wrapped error is a failure.
func isFailure(err error) bool { return err != nil && err.Error() != "not found" }

// candidate returns a node's address. It contains the term, because a crash between the library's two writes pairs a
// new LastVoteTerm with an old LastVoteCand. The store is not to blame for that, so it must count as no vote.
func candidate(term, node uint64) string { return fmt.Sprintf("n%d.term%d.invalid:7000", node, term) }

func (n *node) setCurrentTerm(term uint64) error {
	n.currentTerm = term
	return callError("SetUint64(CurrentTerm)", n.stable.SetUint64(keyCurrentTerm, term))
}

func (n *node) storeVote(term, vote uint64) error {
	if term != n.currentTerm {
		if err := n.setCurrentTerm(term); err != nil {
			return err
		}
	}
	// The library never clears a vote. It expires with its term.
	if vote == 0 {
		return nil
	}
	if err := n.stable.SetUint64(keyLastVoteTerm, term); err != nil {
		return callError("SetUint64(LastVoteTerm)", err)
	}
	if err := n.stable.Set(keyLastVoteCand, []byte(candidate(term, vote))); err != nil {
		return callError("Set(LastVoteCand)", err)
	}
	n.verify(n.checkVote(vote))
	return nil
}

// checkVote reads a new vote. The library keeps no copy, and asks the store whenever a candidate asks for a vote.
func (n *node) checkVote(want uint64) error {
	got, err := n.loadVote()
	if err == nil && got != want {
		return errors.New("the running store returns an old vote, so the node could vote twice")
	}
	return err
}

// loadVote returns the vote in the current term, or 0.
func (n *node) loadVote() (uint64, error) {
	term, err := n.stable.GetUint64(keyLastVoteTerm)
	if isFailure(err) {
		return 0, callError("GetUint64(LastVoteTerm)", err)
	}
	address, err := n.stable.Get(keyLastVoteCand)
	if isFailure(err) {
		return 0, callError("Get(LastVoteCand)", err)
	}
	for node := uint64(1); node <= maxNode; node++ {
		if term == n.currentTerm && string(address) == candidate(term, node) {
			return node, nil
		}
	}
	return 0, nil
}
