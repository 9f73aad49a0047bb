package machine

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
)

// repeatSavedCalls makes the calls that `whitewater replay --debugger` has saved. It leaves the standard streams to
// the debugger.
func (s *server[M]) repeatSavedCalls(path string) error {
	defer s.discard()
	text, err := os.ReadFile(path)
	for calls := json.NewDecoder(bytes.NewReader(text)); err == nil && calls.More(); {
		var call savedCall
		if err = calls.Decode(&call); err == nil {
			err = s.repeat(&call)
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w; run `whitewater replay --debugger` again", path, err)
	}
	return nil
}

type savedCall struct {
	request
	Note   string
	CopyOf string `json:"copy_of"`
}

func (s *server[M]) repeat(call *savedCall) error {
	if call.CopyOf != "" {
		if err := os.RemoveAll(call.Dir); err != nil {
			return err
		}
		if err := copyFolder(call.CopyOf, call.Dir); err != nil {
			return err
		}
	}
	fmt.Fprintln(os.Stderr, call.Note)
	var response struct{ Error, Invariant string }
	err := json.Unmarshal(s.answer(&call.request), &response)
	if message := response.Error + response.Invariant; message != "" {
		fmt.Fprintln(os.Stderr, message)
	}
	return err
}
