// Package program holds what the clients for state machines and for log stores share: they answer on standard output,
// run from a test or from main, and report panics with the place in the user's code.
package program

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
)

// Main stands in for *testing.T in a program that is not a test.
type Main struct{}

func (Main) Helper()            {}
func (m Main) Skip(args ...any) { m.Fatal(args...) }

func (Main) Fatal(args ...any) {
	fmt.Fprintln(os.Stderr, "error:", fmt.Sprint(args...))
	os.Exit(2)
}

// Begin returns the stream for responses.
func Begin(t any) (io.Writer, error) {
	// The command counts these lines, because it can drive only one call in a test.
	if os.Getenv("WHITEWATER_ANNOUNCE") != "" {
		fmt.Fprintln(os.Stderr, "serving Whitewater")
	}
	stream, err := TakeStdout()
	test, _ := t.(failable)
	return &responses{stream: stream, test: test}, err
}

type failable interface{ Failed() bool }

// responses refuses to answer once the user's code has called t.Error, which would otherwise go unnoticed. The test
// then ends, and so prints the message.
type responses struct {
	stream io.Writer
	test   failable
}

func (r *responses) Write(line []byte) (int, error) {
	if r.test != nil && r.test.Failed() {
		if !bytes.Contains(line, []byte(goexitMessage)) {
			return 0, errors.New("the test has reported an error during this call")
		}
		// This response fails the run already, and the mark of t.Fatal says nothing about later ones.
		r.test = nil
	}
	return r.stream.Write(line)
}

// WrongRead is an adapter's finding about a running log store. Unlike the store's own errors, no disk fault excuses it.
type WrongRead struct{ Err error }

func (w WrongRead) Error() string { return w.Err.Error() }
