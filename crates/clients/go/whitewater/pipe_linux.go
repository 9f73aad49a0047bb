package whitewater

import (
	"io"
	"os"
	"runtime"
	"syscall"
	"unsafe"
)

// pipe reads and writes without telling Go's scheduler. Otherwise each wait for an event hands the processor to
// another thread and wakes the runtime's monitor, which costs more than the steps do.
type pipe struct {
	file       *os.File
	descriptor uintptr
}

// openPipe limits the program to one thread: a collector on a second one would spin while the first is blocked.
// Other goroutines therefore pause between events, unless the environment sets GOMAXPROCS.
func openPipe(file *os.File) io.ReadWriter {
	if os.Getenv("GOMAXPROCS") != "" {
		return file
	}
	runtime.GOMAXPROCS(1)
	// File.Fd would change the descriptor's blocking mode.
	p := pipe{file: file}
	if raw, err := file.SyscallConn(); err != nil || raw.Control(func(fd uintptr) { p.descriptor = fd }) != nil {
		return file
	}
	return p
}

func (p pipe) Read(data []byte) (int, error) {
	if count := p.call(syscall.SYS_READ, data); count > 0 {
		return count, nil
	}
	return p.file.Read(data)
}

func (p pipe) Write(data []byte) (int, error) {
	count := p.call(syscall.SYS_WRITE, data)
	if count == len(data) {
		return count, nil
	}
	rest, err := p.file.Write(data[count:])
	return count + rest, err
}

// call returns the number of bytes transferred, or 0 after an error. Package os then retries or reports it.
func (p pipe) call(number uintptr, data []byte) int {
	if len(data) == 0 {
		return 0
	}
	count, _, errno := syscall.RawSyscall(number, p.descriptor, uintptr(unsafe.Pointer(&data[0])), uintptr(len(data)))
	if errno != 0 {
		return 0
	}
	return int(count)
}
