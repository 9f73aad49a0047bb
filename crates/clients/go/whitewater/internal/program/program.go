// Package program holds what the clients for state machines and for log stores share: they answer on standard output,
// run from a test or from main, and report panics with the place in the user's code.
package program

import (
	"fmt"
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
func Begin() (*os.File, error) {
	// The command counts these lines, because it can drive only one call in a test.
	if os.Getenv("WHITEWATER_ANNOUNCE") != "" {
		fmt.Fprintln(os.Stderr, "serving Whitewater")
	}
	return TakeStdout()
}
