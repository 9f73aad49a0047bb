package goroutines

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	ww "whitewater"
)

// alone returns a process that shares nothing with any other.
func alone(startedAt time.Duration) *Process {
	p := started(&cluster{config: Config{DropDuplicates: true, Codec: Codec{Types: map[string]any{"text": ""}}}})
	p.Start.Portable, p.startedAt = true, startedAt
	return p
}

// request returns the body of a call that the process has made.
func request(call *Call, text string) []byte {
	sealed := envelope{Call: call.id, Type: "text", Value: []byte(`"` + text + `"`)}
	if call.stream != nil {
		sealed.Stream, sealed.Sequence = call.stream.firstCall, call.sequence
	}
	body, _ := json.Marshal(sealed)
	return body
}

func deliverBodies(t *testing.T, p *Process, wantServed string, bodies ...[]byte) {
	t.Helper()
	for _, body := range bodies {
		p.receive(1, p.unseal(body))
	}
	if got := fmt.Sprint(p.server.(*echo).served); got != wantServed {
		t.Errorf("served %s, want %s", got, wantServed)
	}
}

func TestPortableStreamServesInOrderUntilThePeerRestarts(t *testing.T) {
	caller, peer := alone(0), alone(0)
	stream, other := caller.Dial(2), caller.Dial(2)
	var sent [][]byte
	for _, text := range []string{"a", "b", "c"} {
		sent = append(sent, request(stream.Go(ww.Message{}, text), text))
	}
	deliverBodies(t, peer, "[x]", sent[1], request(other.Go(ww.Message{}, "x"), "x"))
	deliverBodies(t, peer, "[x a b]", sent[0], sent[0], sent[1])
	deliverBodies(t, alone(1), "[]", sent[2])
}

func TestPortableRepliesReachOnlyTheCallingProcess(t *testing.T) {
	caller, restarted, peer := alone(0), alone(1), alone(0)
	call, later := caller.Go(ww.Message{}, "a"), restarted.Go(ww.Message{}, "b")
	reply := peer.seal(&packet{call: peer.unseal(request(call, "a")).call, value: "reply", isReply: true})
	if deliverBodies(t, restarted, "[]", reply); later.Wait(0) != nil {
		t.Error("the reply completed a call of the next process")
	}
	if deliverBodies(t, caller, "[]", reply, reply); call.Wait(0) != "reply" {
		t.Error("the reply did not arrive")
	}
}

func TestUnknownTypesAreDroppedButNotSent(t *testing.T) {
	p := alone(0)
	if p.unseal([]byte(`{"Call":{"Number":1},"Type":"other"}`)) != nil {
		t.Error("a message of an unknown type was accepted")
	}
	defer func() {
		if text := fmt.Sprint(recover()); !strings.HasPrefix(text, "AdapterError: ") {
			t.Errorf("got the panic %s", text)
		}
	}()
	p.Go(ww.Message{}, 1)
}
