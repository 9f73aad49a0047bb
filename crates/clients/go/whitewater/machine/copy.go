package machine

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

const blockSize = 32 << 10

var zeroBlock [blockSize]byte

// copyFolder copies folders, regular files and symbolic links.
func copyFolder(from, to string) error {
	if err := os.MkdirAll(to, 0o700); err != nil {
		return err
	}
	entries, err := os.ReadDir(from)
	for i := 0; i < len(entries) && err == nil; i++ {
		name := entries[i].Name()
		err = ignoreMissing(copyEntry(entries[i].Type(), filepath.Join(from, name), filepath.Join(to, name)))
	}
	return ignoreMissing(err)
}

// ignoreMissing allows for a machine that removes its whole folder to restore, or a file on another goroutine.
func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func copyEntry(kind fs.FileMode, from, to string) error {
	switch {
	case kind.IsDir():
		return copyFolder(from, to)
	case kind.IsRegular():
		return copyFile(from, to)
	case kind&fs.ModeSymlink != 0:
		target, err := os.Readlink(from)
		if err != nil {
			return err
		}
		return os.Symlink(target, to)
	}
	return nil // Sockets and pipes hold no data.
}

func copyFile(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	info, err := source.Stat()
	if err != nil {
		return err
	}
	target, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, info.Mode().Perm())
	if err != nil {
		return err
	}
	err = copyBlocks(source, target, info.Size())
	if closeErr := target.Close(); err == nil {
		err = closeErr
	}
	return err
}

// copyBlocks skips holes and zeros, because stores preallocate files of gigabytes.
func copyBlocks(source, target *os.File, size int64) error {
	block := make([]byte, blockSize)
	for offset := nextData(source, 0, size); offset < size; offset = nextData(source, offset+blockSize, size) {
		n, err := source.ReadAt(block, offset)
		if err != nil && err != io.EOF {
			return err
		}
		if !bytes.Equal(block[:n], zeroBlock[:n]) {
			if _, err := target.WriteAt(block[:n], offset); err != nil {
				return err
			}
		}
	}
	return target.Truncate(size)
}

// seekData is the value of SEEK_DATA on the systems that have it.
var seekData = map[string]int{"linux": 3, "freebsd": 3, "darwin": 4}

// nextData returns the first position from offset that may not be in a hole.
func nextData(file *os.File, offset, size int64) int64 {
	whence, supported := seekData[runtime.GOOS]
	if !supported || offset >= size {
		return offset
	}
	next, err := file.Seek(offset, whence)
	switch {
	case errors.Is(err, syscall.ENXIO):
		return size
	case err != nil:
		return offset
	}
	return next
}
