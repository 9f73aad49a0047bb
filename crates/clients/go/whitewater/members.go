package whitewater

import "slices"

// Members is a configuration of the cluster. It is joint if there are outgoing voters.
type Members struct {
	Voters   []int
	Outgoing []int
	Learners []int
}

// Change is a kind of membership change that concerns one node.
type Change string

// The kinds of ChangeStep. Config.UnsupportedChanges accepts AddLearner, AddVoter, Demote and ReuseID.
const (
	AddLearner Change = "add_learner"
	// AddVoter makes a voter of a node outside the configuration.
	AddVoter Change = "add_voter"
	Promote  Change = "promote"
	Demote   Change = "demote"
	Remove   Change = "remove"
	// ReuseID adds a node that was removed earlier. It is never the kind of a step.
	ReuseID Change = "reuse_id"
)

// ChangeStep is the next single change from the configuration in State.Members towards the requested one.
type ChangeStep struct {
	Kind Change
	Node int
	// Result is the configuration after the change. Pass it to Effects.MembersChanged once it is committed.
	Result Members

	_ struct{}
}

// ChangeStep returns the step that the current call to Changer.ChangeMembers asks for, or nil if the node has
// reported the requested configuration already. Config.ChangeSteps must be true.
func (e *Effects) ChangeStep() *ChangeStep {
	if e.config != nil && !e.config.ChangeSteps {
		panic("ChangeStep needs Config.ChangeSteps; set it in the call to RunWith")
	}
	return e.step
}

// after returns the configuration that results from a step.
func (m *Members) after(step *ChangeStep) Members {
	result := Members{Voters: without(m.Voters, step.Node), Learners: without(m.Learners, step.Node)}
	switch step.Kind {
	case AddVoter, Promote:
		result.Voters = append(result.Voters, step.Node)
	case AddLearner, Demote:
		result.Learners = append(result.Learners, step.Node)
	}
	slices.Sort(result.Voters)
	slices.Sort(result.Learners)
	return result
}

// includes reports whether a node is a voter, an outgoing voter or a learner.
func (m *Members) includes(node int) bool {
	for _, nodes := range [...][]int{m.Voters, m.Outgoing, m.Learners} {
		for _, member := range nodes {
			if member == node {
				return true
			}
		}
	}
	return false
}

func (m *Members) equals(other *Members) bool {
	if m == nil || other == nil {
		return m == other
	}
	return slices.Equal(m.Voters, other.Voters) && slices.Equal(m.Outgoing, other.Outgoing) &&
		slices.Equal(m.Learners, other.Learners)
}

func (m *Members) clone() *Members {
	if m == nil {
		return nil
	}
	return &Members{clone(m.Voters), clone(m.Outgoing), clone(m.Learners)}
}

func clone(nodes []int) []int { return append([]int(nil), nodes...) }

func without(nodes []int, node int) (others []int) {
	for _, other := range nodes {
		if other != node {
			others = append(others, other)
		}
	}
	return others
}
