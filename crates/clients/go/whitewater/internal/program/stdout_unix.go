//go:build unix

package program

import (
	"fmt"
	"os"
	"syscall"
)

// TakeStdout reserves standard output for responses. Whatever else is printed, even by C code, goes to standard error.
func TakeStdout() (*os.File, error) {
	responses, err := syscall.Dup(syscall.Stdout)
	if err == nil {
		syscall.CloseOnExec(responses)
		err = syscall.Close(syscall.Stdout)
	}
	if err == nil {
		// Dup returns the lowest free descriptor. Some architectures lack Dup2, and some systems Dup3.
		_, err = syscall.Dup(syscall.Stderr)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot redirect standard output: %w", err)
	}
	return os.NewFile(uintptr(responses), "/dev/stdout"), nil
}
