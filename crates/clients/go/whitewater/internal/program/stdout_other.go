//go:build !unix

package program

import "os"

// TakeStdout reserves standard output for responses. Whatever else Go code prints goes to standard error.
func TakeStdout() (*os.File, error) {
	// Loggers may hold the pointer os.Stdout already, so the file behind it must change.
	responses := *os.Stdout
	*os.Stdout = *os.Stderr
	return &responses, nil
}
