package main

import (
	"encoding/json"
	"errors"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"whitewater/machine"
)

const leaseSeconds = 30

var errNoJob = errors.New("no such job")

type command struct {
	Op     string `json:"op"`
	Job    string `json:"job,omitempty"`
	At     int64  `json:"at,omitempty"`
	Client int    `json:"c"`
	Serial int    `json:"n"`
}

type job struct {
	ID, Tries, Owner int
	Until            int64
}

type state struct {
	Jobs     map[string]*job
	Sessions map[int]int
	NextID   int
	Voters   int
}

// stored is the content of a snapshot, and of a durable queue's file.
type stored struct {
	State   state
	Applied uint64
}

func emptyStored() stored {
	return stored{State: state{Jobs: map[string]*job{}, Sessions: map[int]int{}}}
}

type queue struct {
	mutex sync.RWMutex
	stored
	env      *machine.Env
	stopping atomic.Bool
}

func newQueue(env *machine.Env) *queue { return &queue{stored: load(env.Dir), env: env} }

// read takes no lock, so that it is Apply that blocks in the variants that hold one.
func (q *queue) read() stored { return q.stored }

func (q *queue) interrupt() { q.stopping.Store(true) }

func (q *queue) lead(isLeader bool) {
	if isLeader && variant == "leader-resets" {
		q.State.NextID = 0
	}
}

func decode(log *raft.Log) (c command) {
	must(json.Unmarshal(log.Data, &c))
	return c
}

func (q *queue) Apply(log *raft.Log) any {
	if !inFamily("worker") {
		return q.apply(log.Index, decode(log))
	}
	result := make(chan any)
	go func() {
		time.Sleep(time.Millisecond)
		result <- q.apply(log.Index, decode(log))
	}()
	return <-result
}

func (q *queue) apply(index uint64, c command) (result any) {
	q.mutex.Lock()
	defer func() {
		if variant != "hang" || result != errNoJob {
			q.mutex.Unlock()
		}
	}()
	// The variant disk-trusts-index relies on never receiving an old entry.
	if index <= q.Applied && variant != "disk-no-index" && variant != "disk-trusts-index" {
		return nil
	}
	if variant == "disk-cancels" && q.stopping.Load() {
		result = errors.New("canceled")
	} else if c.Serial > q.State.Sessions[c.Client] || variant == "no-sessions" || inFamily("disk") {
		q.State.Sessions[c.Client] = c.Serial
		result = q.execute(c)
	}
	q.Applied = index
	q.save()
	return result
}

func (q *queue) execute(c command) any {
	switch found := q.State.Jobs[c.Job]; {
	case c.Op == "take":
		return q.take(c)
	case c.Op == "add" && found != nil && variant != "new-rule":
		return errors.New("the job exists")
	case c.Op == "add":
		q.State.NextID++
		q.State.Jobs[c.Job] = &job{ID: q.State.NextID}
	case found == nil && variant != "panic" && variant != "worker-panic":
		return errNoJob
	case c.Op == "fail":
		found.Tries++
	case c.Op == "done":
		delete(q.State.Jobs, c.Job)
	}
	return nil
}

// take leases the first job that has no current lease.
func (q *queue) take(c command) any {
	switch variant {
	case "clock":
		c.At = time.Now().Unix()
	case "node-id":
		c.Client = q.env.Node
	}
	var names []string
	for name := range q.State.Jobs {
		names = append(names, name)
	}
	if variant != "map-order" {
		sort.Strings(names)
	}
	for _, name := range names {
		if j := q.State.Jobs[name]; j.Until <= c.At {
			j.Tries, j.Owner, j.Until = j.Tries+1, c.Client, c.At+leaseSeconds
			return name
		}
	}
	return nil
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
