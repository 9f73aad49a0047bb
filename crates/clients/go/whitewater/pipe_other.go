//go:build !linux

package whitewater

import (
	"io"
	"os"
)

func openPipe(file *os.File) io.ReadWriter { return file }
