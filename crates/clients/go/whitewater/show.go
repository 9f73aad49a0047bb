package whitewater

import (
	"bytes"
	"time"
)

// shown is what a node has last reported, so that only changes are sent.
type shown struct {
	// state has its own copy of the members, which the node may modify in place.
	state          State
	leadsUnheard   time.Duration
	hasStrictLease bool
	// progress is in JSON.
	progress line
}

// show writes the state and the progress of a node, each only if it has changed.
func (c *cluster) show(process *process) {
	state := process.node.State()
	if process.updateShown(&state) || len(c.effects.log) > 0 {
		c.answer.state(&process.shown, c.effects.log)
	}
	if process.tracker == nil || state.Role != Leader {
		return
	}
	c.progress = c.progress[:0]
	c.progress.progress(process.tracker, c.event.node, process.voters, state.Members)
	if last := &process.shown.progress; !bytes.Equal(c.progress, *last) {
		c.answer.key("progress")
		c.answer = append(c.answer, c.progress...)
		c.progress, *last = *last, c.progress
	}
}

// updateShown records a node's state and guarantees, and reports whether they have changed.
func (p *process) updateShown(state *State) (isNew bool) {
	shown, last := &p.shown, &p.shown.state
	if state.Role != last.Role || state.Term != last.Term ||
		state.CommitIndex != last.CommitIndex || state.LastApplied != last.LastApplied {
		last.Role, last.Term = state.Role, state.Term
		last.CommitIndex, last.LastApplied, isNew = state.CommitIndex, state.LastApplied, true
	}
	if state.Members != last.Members && !state.Members.equals(last.Members) {
		last.Members, isNew = state.Members.clone(), true
		if last.Members != nil {
			p.members = last.Members
		}
	}
	if p.checker != nil {
		if limit := p.checker.LeadsUnheard(); limit != shown.leadsUnheard {
			shown.leadsUnheard, isNew = limit, true
		}
	}
	if p.holder != nil && p.holder.HasStrictLease() != shown.hasStrictLease {
		shown.hasStrictLease, isNew = !shown.hasStrictLease, true
	}
	return isNew
}

var roles = [...]string{
	Follower:  `"state":{"role":"follower","term":`,
	Candidate: `"state":{"role":"candidate","term":`,
	Leader:    `"state":{"role":"leader","term":`,
}

func (l *line) state(shown *shown, log line) {
	l.comma()
	l.field(roles[shown.state.Role], shown.state.Term)
	l.field(`,"commit_index":`, shown.state.CommitIndex)
	l.field(`,"last_applied":`, shown.state.LastApplied)
	if shown.leadsUnheard > 0 {
		l.field(`,"leads_unheard":`, uint64(shown.leadsUnheard))
	}
	if shown.hasStrictLease {
		l.raw(`,"strict_lease":true`)
	}
	if len(log) > 0 {
		l.raw(`,"log":`)
		*l = append(*l, log...)
	}
	if shown.state.Members != nil {
		l.raw(`,"members":`)
		l.members(shown.state.Members)
	}
	l.raw("}")
}

func (l *line) progress(tracker Tracker, leader, voters int, members *Members) {
	l.raw("[")
	for peer := 1; peer <= voters; peer++ {
		l.comma()
		if peer == leader || members != nil && !members.includes(peer) {
			l.raw("null")
			continue
		}
		match, next := tracker.Progress(peer)
		l.field("[", match)
		l.field(",", next)
		l.raw("]")
	}
	l.raw("]")
}
