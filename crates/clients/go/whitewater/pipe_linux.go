package whitewater

import (
	"io"
	"os"
	"runtime"
	"syscall"
	"time"
	"unsafe"
)

// pipe reads and writes without telling Go's scheduler. Otherwise each wait for an event hands the processor to
// another thread and wakes the runtime's monitor, which costs more than the steps do.
type pipe struct {
	file       *os.File
	descriptor uintptr
}

// openPipe limits the program to one thread: a collector on a second one would spin while the first is blocked.
// Other goroutines therefore wait for up to maxRawWait, unless the environment sets GOMAXPROCS.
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

// maxRawWait ends a wait that the scheduler does not know of, so that an idle program lets the runtime sleep.
const maxRawWait = 50 * time.Millisecond

func (p pipe) Read(data []byte) (int, error) {
	if p.awaitInput() {
		if count := p.call(syscall.SYS_READ, data); count > 0 {
			return count, nil
		}
	}
	return p.file.Read(data)
}

// awaitInput reports whether the pipe becomes readable within maxRawWait.
func (p pipe) awaitInput() bool {
	const pollIn = 1
	request := struct {
		descriptor      int32
		events, results int16
	}{descriptor: int32(p.descriptor), events: pollIn}
	// The kernel updates the remaining time when a signal interrupts the wait.
	remaining := syscall.NsecToTimespec(int64(maxRawWait))
	for {
		ready, _, errno := syscall.RawSyscall6(
			syscall.SYS_PPOLL, uintptr(unsafe.Pointer(&request)), 1, uintptr(unsafe.Pointer(&remaining)), 0, 0, 0)
		if errno != syscall.EINTR {
			return errno == 0 && ready > 0
		}
	}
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
