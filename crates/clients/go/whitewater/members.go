package whitewater

// Members is a configuration of the cluster. It is joint if there are outgoing voters.
type Members struct {
	Voters   []int
	Outgoing []int
	Learners []int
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
	return equal(m.Voters, other.Voters) && equal(m.Outgoing, other.Outgoing) && equal(m.Learners, other.Learners)
}

func (m *Members) clone() *Members {
	if m == nil {
		return nil
	}
	return &Members{clone(m.Voters), clone(m.Outgoing), clone(m.Learners)}
}

// Package slices needs Go 1.21.

func clone(nodes []int) []int { return append([]int(nil), nodes...) }

func equal(a, b []int) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		if a[i] != b[i] {
			return false
		}
	}
	return true
}
