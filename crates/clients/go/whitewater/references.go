package whitewater

import (
	"fmt"
	"strconv"
)

// Share stores a value until the end of the run, and returns a handle that Shared resolves on any node, also
// after a restart. Use the handle as a Message.Body or a payload, in place of serializing the value.
// Config.MessageReferences must be true, and Start.Portable false.
//
// The value is not copied, and a message may arrive late or twice. So neither side may modify it, or anything
// that it points to.
func (e *Effects) Share(value any) (handle string) {
	if e.config != nil && !e.config.MessageReferences {
		panic("Share needs Config.MessageReferences; set it in the call to RunWith")
	}
	run := e.currentRun()
	if run.isPortable {
		panic("AdapterError: a handle from Share means nothing to another release; " +
			"if Start.Portable is true, encode the value as your product does, and send or store the bytes")
	}
	run.shared = append(run.shared, value)
	return strconv.Itoa(len(run.shared) - 1)
}

// Shared returns the value that was passed to Share.
func (e *Effects) Shared(handle string) any {
	shared := e.currentRun().shared
	index, err := strconv.Atoi(handle)
	if err != nil || index < 0 || index >= len(shared) {
		panic(fmt.Sprintf("%q is not a handle that Share returned in this run", handle))
	}
	return shared[index]
}
