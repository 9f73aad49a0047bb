package whitewater

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
)

// process is a node and its last reported state.
type process struct {
	// The fields that every step reads come first, to touch fewer cache lines.
	node Node
	// tasks is nil until the node calls After.
	tasks *tasks
	shown shown
	// These are the node's optional interfaces, or nil.
	tracker Tracker
	checker QuorumChecker
	holder  LeaseHolder
	// sent is the position of the node's current log in run.sent, counted from 1, or 0.
	sent int

	voters int
	// members is the configuration that the node has last reported, or else the initial one.
	members *Members
	// usesTaskTimer is true if the node has used that timer's number for a timer of its own.
	usesTaskTimer bool
	partial       partialSnapshot
}

// slots is the number of runs that a process can host at a time.
const slots = 64

// run is the state of one run.
type run struct {
	// nodes is indexed by node ID; index 0 is unused.
	nodes []process
	// captured counts the calls to Capture.
	captured int
	// shared and sent are what messages refer to.
	shared []any
	sent   []sentLog
	// isPortable is Start.Portable.
	isPortable bool
}

// reset discards a run. Its buffers are reused, because fresh memory is not in the processor's cache.
func (r *run) reset() {
	for i := range r.nodes {
		r.nodes[i] = process{}
	}
	*r = run{nodes: r.nodes, sent: r.sent[:0]}
}

// cluster has the nodes of the runs in progress.
type cluster struct {
	program Program
	config  Config
	runs    [slots]run
	event   event
	effects Effects
	// answer has the responses that are not written yet.
	answer line
	// progress is a scratch buffer.
	progress line
}

// Run runs the event loop for all nodes until stdin is closed. Call it from main.
func Run(program Program) {
	RunWithWaivers(program)
}

// RunWithWaivers is Run for an algorithm that breaks some protocol invariants by design.
func RunWithWaivers(program Program, waivers ...Waiver) {
	RunWith(program, Config{Waivers: waivers})
}

// RunWith is Run with optional settings.
func RunWith(program Program, config Config) {
	// The command counts these lines, because it can drive only one call in a test.
	if os.Getenv("WHITEWATER_ANNOUNCE") != "" {
		fmt.Fprintln(os.Stderr, "serving Whitewater")
	}
	// Reserve stdout for the protocol. Loggers may hold the pointer os.Stdout already, so the file behind it changes.
	output := *os.Stdout
	*os.Stdout = *os.Stderr
	// Collect garbage less often: the live heap is small and mostly freed after each run. It is larger with references.
	if isDefault := os.Getenv("GOGC") == ""; isDefault && config.MessageReferences {
		debug.SetGCPercent(300)
	} else if isDefault {
		debug.SetGCPercent(1000)
	}
	if err := serve(program, openPipe(os.Stdin), openPipe(&output), config); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func serve(program Program, input io.Reader, output io.Writer, config Config) error {
	lines := bufio.NewReaderSize(input, 1<<16)
	cluster := cluster{program: program, config: config}
	watch := watchForHangs()
	for {
		text, err := lines.ReadSlice('\n')
		if err == bufio.ErrBufferFull {
			text = append([]byte(nil), text...)
			var rest []byte
			rest, err = lines.ReadBytes('\n')
			text = append(text, rest...)
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		watch.beginStep()
		cluster.answered(text)
		watch.endStep()
		if cluster.event.more {
			continue
		}
		if _, err = output.Write(cluster.answer); err != nil {
			return err
		}
		cluster.answer = cluster.answer[:0]
	}
}

// answered appends the response to a line to c.answer, and returns that response.
func (c *cluster) answered(text []byte) (answer []byte) {
	from := len(c.answer)
	defer func() {
		// The result shows a panic: recover can return nil for panic(nil), as it does in a build without a module.
		if answer == nil {
			why := recover()
			c.answer = append(c.answer[:from], '{')
			c.answer.text("panic", strings.ToValidUTF8(fmt.Sprint(why), "?")+place())
			c.answer.raw("}\n")
			answer = c.answer[from:]
		}
	}()
	reader := reader{line: text}
	reader.event(&c.event)
	c.answer = append(c.answer, '{')
	switch c.event.name {
	case "hello":
		c.hello()
	case "run":
		c.runs[c.event.slot].reset()
		if c.config.NewRun != nil {
			c.config.NewRun()
		}
		if c.config.NewRunInSlot != nil {
			c.config.NewRunInSlot(c.event.slot)
		}
	case "own_timeout":
		c.answer.number("max_election_timeout", uint64(c.config.OwnTimeout()))
	case "stacks":
		c.stacks()
	default:
		c.step()
	}
	c.answer = append(c.answer, '}', '\n')
	return c.answer[from:]
}

func (c *cluster) hello() {
	c.answer.text("name", c.program.Name)
	c.answer.text("version", c.program.Version)
	c.answer.key("options")
	c.answer.raw("[")
	for _, option := range c.program.Options {
		c.answer.comma()
		c.answer.quoted(option)
	}
	c.answer.raw("]")
	c.answer.truth("transfer", c.program.Transfer)
	c.answer.truth("leases", c.program.Leases)
	c.config.declare(&c.answer)
}

func (c *cluster) stacks() {
	c.answer.key("stacks")
	c.answer.raw("[")
	if reporter, ok := c.runs[c.event.slot].nodes[c.event.node].node.(StackReporter); ok {
		for _, place := range reporter.Stacks() {
			c.answer.comma()
			c.answer.quoted(place)
		}
	}
	c.answer.raw("]")
}

// step delivers the event to its node and encodes the effects and state changes.
func (c *cluster) step() {
	event, do := &c.event, &c.effects
	do.config, do.run, do.slot = &c.config, &c.runs[event.slot], event.slot
	do.now, do.list, do.log, do.stored, do.step = event.now, do.list[:0], do.log[:0], nil, nil
	if event.name == "start" {
		c.start()
	} else {
		do.process = &do.run.nodes[event.node]
		take(do.process, event, do)
	}
	c.writeEffects()
	c.show(do.process)
}

func (c *cluster) writeEffects() {
	do, out := &c.effects, &c.answer
	before := len(*out)
	out.raw(`"effects":[`)
	first := len(*out)
	// The timer comes first, so that a blocking Sync does not postpone it.
	if tasks := do.process.tasks; tasks != nil {
		if tasks.updateTimer(do.now, out); len(do.list) > 0 {
			out.comma()
		}
	}
	if len(do.list) == 0 && len(*out) == first {
		*out = (*out)[:before]
		return
	}
	*out = append(*out, do.list...)
	out.raw("]")
}

func (c *cluster) start() {
	start := &c.event.start
	c.event.stored.complete(start, c.config.IndexOffset)
	run := c.effects.run
	run.isPortable = start.Portable
	for len(run.nodes) <= c.event.node || len(run.nodes) <= start.Voters {
		run.nodes = append(run.nodes, make([]process, start.Voters+1)...)
	}
	run.nodes[c.event.node] = process{voters: start.Voters}
	process := &run.nodes[c.event.node]
	if c.config.ChangeSteps {
		initial := start.InitialMembers()
		if process.members = &initial; !initial.includes(c.event.node) {
			// A node that waits to be added knows no members.
			initial = Members{}
		}
	}
	start.Node, c.effects.stored, c.effects.process = c.event.node, &c.event.stored, process
	before := State{Term: start.Term, CommitIndex: c.config.IndexOffset, LastApplied: c.config.IndexOffset}
	if start.Snapshot != nil {
		before.CommitIndex, before.LastApplied = start.Snapshot.LastIndex, start.Snapshot.LastIndex
		c.effects.Restore(*start.Snapshot)
	}
	process.shown.state = before
	process.node = c.program.Start(*start, &c.effects)
	process.tracker, _ = process.node.(Tracker)
	process.checker, _ = process.node.(QuorumChecker)
	process.holder, _ = process.node.(LeaseHolder)
}

// take passes an event to a node.
func take(process *process, event *event, do *Effects) {
	node, isTaken := process.node, true
	switch event.name {
	case "message":
		node.Message(event.from, event.message, do)
	case "timer":
		if event.timer == taskTimer && process.tasks != nil {
			process.tasks.runFirst(do)
		} else {
			node.Timer(event.timer, do)
		}
	case "request":
		node.Request(event.command, event.readOnly, do)
	case "disk_failed":
		do.Halt()
	case "durable":
		var waiter Waiter
		if waiter, isTaken = node.(Waiter); isTaken {
			waiter.Durable(event.token, do)
		}
	case "transfer":
		var transferrer Transferrer
		if transferrer, isTaken = node.(Transferrer); isTaken {
			transferrer.Transfer(event.to, do)
		}
	case "change_members":
		var changer Changer
		if changer, isTaken = node.(Changer); isTaken {
			if do.step = event.step; do.step != nil {
				do.step.Result = process.members.after(do.step)
			}
			changer.ChangeMembers(event.members, do)
		}
	case "take_snapshot":
		var snapshotter Snapshotter
		if snapshotter, isTaken = node.(Snapshotter); isTaken {
			snapshotter.SnapshotRequested(do)
		}
	case "reconnected":
		if reconnecter, relies := node.(Reconnecter); relies {
			reconnecter.Reconnected(event.peer, do)
		}
	default:
		isTaken = false
	}
	if !isTaken {
		panic(fmt.Sprintf("%T has no method for the event %s", node, event.name))
	}
}

// place formats the stack frames between a node's panic and this package.
func place() string {
	calls := make([]uintptr, 50)
	frames := runtime.CallersFrames(calls[:runtime.Callers(3, calls)])
	var text strings.Builder
	for {
		frame, more := frames.Next()
		if isEventLoop(frame.Function) || !more {
			return text.String()
		}
		if !strings.HasPrefix(frame.Function, "runtime.") && !strings.HasPrefix(frame.Function, "whitewater/goroutines.") {
			fmt.Fprintf(&text, "\n  at %s (%s:%d)", frame.Function, filepath.Base(frame.File), frame.Line)
		}
	}
}

// isEventLoop is true for the functions that call a node.
func isEventLoop(function string) bool {
	for _, caller := range [...]string{"whitewater.take", "whitewater.(*cluster)", "whitewater.(*tasks)"} {
		if strings.HasPrefix(function, caller) {
			return true
		}
	}
	return false
}
