package whitewater

import "time"

// frequentEvent reads a message, timer, request or durable event with the fields in their usual order, without
// looking up names. It returns false for any other line, which is left to reader.event.
func (r *reader) frequentEvent(event *event) bool {
	switch {
	case r.literal(`{"message":{`):
		event.name = "message"
		if !r.header(event) || !r.literal(`,"from":`) {
			return false
		}
		if event.from = int(r.number()); !r.literal(`,"message":`) {
			return false
		}
		event.message = r.skip()
	case r.literal(`{"timer":{`):
		event.name = "timer"
		if !r.header(event) || !r.literal(`,"timer":`) {
			return false
		}
		event.timer = r.timer()
	case r.literal(`{"request":{`):
		event.name = "request"
		if !r.header(event) || !r.literal(`,"command":`) {
			return false
		}
		event.command = r.text()
		if event.readOnly = !r.literal(`,"read_only":false`); event.readOnly && !r.literal(`,"read_only":true`) {
			return false
		}
	case r.literal(`{"durable":{`):
		event.name = "durable"
		if !r.header(event) || !r.literal(`,"token":`) {
			return false
		}
		event.token = r.number()
	default:
		return false
	}
	return r.literal("}}")
}

// header reads the fields that all events of a node start with.
func (r *reader) header(event *event) bool {
	event.slot, event.more = 0, false
	if r.literal(`"slot":`) {
		event.slot = int(r.number())
		// Whitewater may pad true to the length of false.
		event.more = r.literal(`,"more":true ,`) || r.literal(`,"more":true,`)
		if !event.more && !r.literal(`,"more":false,`) {
			return false
		}
	}
	if !r.literal(`"node":`) {
		return false
	}
	if event.node = int(r.number()); !r.literal(`,"now":`) {
		return false
	}
	event.now = time.Duration(r.number())
	return true
}

// literal consumes text if it comes next.
func (r *reader) literal(text string) bool {
	end := r.at + len(text)
	if end > len(r.line) || string(r.line[r.at:end]) != text {
		return false
	}
	r.at = end
	return true
}
