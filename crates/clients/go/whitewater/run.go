package whitewater

import (
	"bufio"
	"bytes"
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
	node   Node
	voters int
	// state and progress are the last reported values, as JSON.
	state, progress line
}

// slots is the number of runs that a process can host at a time.
const slots = 64

// run is the state of one run.
type run struct {
	// nodes is indexed by node ID; index 0 is unused.
	nodes []*process
	// captured counts the calls to Capture.
	captured int
}

// cluster has the nodes of the runs in progress.
type cluster struct {
	program Program
	config  Config
	runs    [slots]run
	event   event
	effects Effects
	answer  line
	// seen is a scratch buffer for encoding state and progress.
	seen line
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
	// Reserve stdout for the protocol.
	output := os.Stdout
	os.Stdout = os.Stderr
	// Collect garbage less often: the live heap is small and mostly freed after each run.
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(1000)
	}
	if err := serve(program, os.Stdin, output, config); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func serve(program Program, input io.Reader, output io.Writer, config Config) error {
	lines, responses := bufio.NewReaderSize(input, 1<<16), bufio.NewWriterSize(output, 1<<16)
	cluster := cluster{program: program, config: config}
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
		if _, err = responses.Write(cluster.answered(text)); err == nil && !cluster.event.more {
			err = responses.Flush()
		}
		if err != nil {
			return err
		}
	}
}

// answered returns the response to a line. The result is valid until the next call.
func (c *cluster) answered(text []byte) (answer []byte) {
	defer func() {
		if why := recover(); why != nil {
			c.answer = c.answer[:0]
			c.answer.raw("{")
			c.answer.text("panic", strings.ToValidUTF8(fmt.Sprint(why), "?")+place())
			c.answer.raw("}\n")
			answer = c.answer
		}
	}()
	c.event = event{}
	reader := reader{line: text}
	reader.event(&c.event)
	c.answer = c.answer[:0]
	c.answer.raw("{")
	switch string(c.event.name) {
	case "hello":
		c.hello()
	case "run":
		c.runs[c.event.slot] = run{}
		if c.config.NewRun != nil {
			c.config.NewRun()
		}
		if c.config.NewRunInSlot != nil {
			c.config.NewRunInSlot(c.event.slot)
		}
	default:
		c.step()
	}
	c.answer.raw("}\n")
	return c.answer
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

// step delivers the event to its node and encodes the effects and state changes.
func (c *cluster) step() {
	event, do := &c.event, &c.effects
	do.run, do.slot = &c.runs[event.slot], event.slot
	do.now, do.list, do.log, do.stored = event.now, do.list[:0], do.log[:0], nil
	if string(event.name) == "start" {
		c.start()
	} else {
		take(do.run.nodes[event.node].node, event, do)
	}
	if len(do.list) > 0 {
		c.answer.key("effects")
		c.answer.raw("[")
		c.answer = append(c.answer, do.list...)
		c.answer.raw("]")
	}
	c.show(do.run.nodes[event.node])
}

func (c *cluster) start() {
	start := &c.event.start
	start.Node, c.effects.stored = c.event.node, &c.event.stored
	process := &process{voters: start.Voters}
	before := State{Term: start.Term, CommitIndex: c.config.IndexOffset, LastApplied: c.config.IndexOffset}
	if start.Snapshot != nil {
		before.CommitIndex, before.LastApplied = start.Snapshot.LastIndex, start.Snapshot.LastIndex
		c.effects.Restore(*start.Snapshot)
	}
	process.state.state(&before)
	run := c.effects.run
	for len(run.nodes) <= start.Node {
		run.nodes = append(run.nodes, nil)
	}
	run.nodes[start.Node] = process
	process.node = c.program.Start(*start, &c.effects)
}

// take passes an event to a node.
func take(node Node, event *event, do *Effects) {
	isTaken := true
	switch string(event.name) {
	case "message":
		node.Message(event.from, event.message, do)
	case "timer":
		node.Timer(event.timer, do)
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

// show writes the state and the progress of a node, each only if it has changed.
func (c *cluster) show(process *process) {
	state, log := process.node.State(), c.effects.log
	c.seen = c.seen[:0]
	c.seen.state(&state)
	if checker, checks := process.node.(QuorumChecker); checks && checker.LeadsUnheard() > 0 {
		c.seen.number("leads_unheard", uint64(checker.LeadsUnheard()))
	}
	if holder, holds := process.node.(LeaseHolder); holds && holder.HasStrictLease() {
		c.seen.truth("strict_lease", true)
	}
	if isNew(c.seen, &process.state) || len(log) > 0 {
		c.answer.key("state")
		c.answer = append(c.answer, c.seen...)
		if len(log) > 0 {
			c.answer.key("log")
			c.answer = append(c.answer, log...)
		}
		c.answer.raw("}")
	}
	tracker, tracks := process.node.(Tracker)
	if !tracks || state.Role != Leader {
		return
	}
	c.seen = c.seen[:0]
	c.seen.progress(tracker, c.event.node, process.voters, state.Members)
	if isNew(c.seen, &process.progress) {
		c.answer.key("progress")
		c.answer = append(c.answer, c.seen...)
	}
}

// isNew reports whether seen differs from before, and updates before.
func isNew(seen line, before *line) bool {
	if bytes.Equal(seen, *before) {
		return false
	}
	*before = append((*before)[:0], seen...)
	return true
}

// place formats the stack frames between a node's panic and this package.
func place() string {
	calls := make([]uintptr, 50)
	frames := runtime.CallersFrames(calls[:runtime.Callers(3, calls)])
	var text strings.Builder
	for {
		frame, more := frames.Next()
		isOurs := strings.HasPrefix(frame.Function, "whitewater.take") || strings.HasPrefix(frame.Function, "whitewater.(*cluster)")
		if isOurs || !more {
			return text.String()
		}
		if !strings.HasPrefix(frame.Function, "runtime.") {
			fmt.Fprintf(&text, "\n  at %s (%s:%d)", frame.Function, filepath.Base(frame.File), frame.Line)
		}
	}
}
