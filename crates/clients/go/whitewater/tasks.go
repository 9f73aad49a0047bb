package whitewater

import (
	"container/heap"
	"time"
)

// taskTimer is the one timer that all tasks of a node share.
const taskTimer Timer = 255

// Task is a function that Effects.After has scheduled.
type Task struct {
	run      func(do *Effects)
	deadline time.Duration
	// sequence orders tasks with equal deadlines.
	sequence uint64
	// queue is nil once the task has started or is canceled. position is its index there.
	queue    *taskQueue
	position int
}

// After runs a function on this node after a delay, as a step of its own. Any number of tasks may be pending.
// They run in order of deadline, then of scheduling, and a crash discards them. A node that calls After must leave
// timer 255 to it.
func (e *Effects) After(delay time.Duration, run func(do *Effects)) *Task {
	const maxDelay = 1 << 60 // The deadline must not overflow.
	if delay < 0 {
		delay = 0
	} else if delay > maxDelay {
		delay = maxDelay
	}
	process := e.currentProcess()
	if process.usesTaskTimer {
		panic(taskTimerConflict)
	}
	if process.tasks == nil {
		process.tasks = &tasks{}
	}
	tasks := process.tasks
	tasks.scheduled++
	task := &Task{run: run, deadline: e.now + delay, sequence: tasks.scheduled, queue: &tasks.queue}
	heap.Push(task.queue, task)
	return task
}

// Cancel keeps a task from running, and reports whether it was still pending. The task may be nil.
func (t *Task) Cancel() bool {
	if t == nil || t.queue == nil {
		return false
	}
	heap.Remove(t.queue, t.position)
	return true
}

const taskTimerConflict = "After needs timer 255; pass a lower number to SetTimer and CancelTimer"

// useTimer records that the node itself sets or cancels a numbered timer.
func (e *Effects) useTimer(timer Timer) {
	if timer != taskTimer {
		return
	}
	process := e.currentProcess()
	if process.usesTaskTimer = true; process.tasks != nil {
		panic(taskTimerConflict)
	}
}

// tasks are the pending tasks of a node.
type tasks struct {
	queue taskQueue
	// scheduled counts the calls to After.
	scheduled uint64
	// awaited is the task that taskTimer is set for, or nil.
	awaited *Task
}

// runFirst handles taskTimer. It does not consult the clock, which may have drifted or jumped since the timer was set.
func (t *tasks) runFirst(do *Effects) {
	if t.awaited = nil; len(t.queue) > 0 {
		heap.Pop(&t.queue).(*Task).run(do)
	}
}

// updateTimer writes the effect, if one is needed, that sets taskTimer for the first task.
func (t *tasks) updateTimer(now time.Duration, out *line) {
	switch {
	case len(t.queue) > 0 && t.queue[0] != t.awaited:
		t.awaited = t.queue[0]
		delay := t.awaited.deadline - now
		if delay < 0 {
			delay = 0
		}
		out.setTimer(taskTimer, delay)
	case len(t.queue) == 0 && t.awaited != nil:
		t.awaited = nil
		out.field(`{"cancel_timer":`, uint64(taskTimer))
		out.raw("}")
	}
}

// taskQueue implements heap.Interface.
type taskQueue []*Task

func (q taskQueue) Len() int { return len(q) }

func (q taskQueue) Less(i, j int) bool {
	a, b := q[i], q[j]
	return a.deadline < b.deadline || a.deadline == b.deadline && a.sequence < b.sequence
}

func (q taskQueue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].position, q[j].position = i, j
}

func (q *taskQueue) Push(task any) {
	task.(*Task).position = len(*q)
	*q = append(*q, task.(*Task))
}

func (q *taskQueue) Pop() any {
	last := len(*q) - 1
	task := (*q)[last]
	(*q)[last], *q, task.queue = nil, (*q)[:last], nil
	return task
}
