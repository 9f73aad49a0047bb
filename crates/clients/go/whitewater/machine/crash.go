package machine

import (
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
)

// crashPoints counts the crash points of one call, and copies the replica's folder at the requested one.
type crashPoints struct {
	mutex   sync.Mutex
	dir     string
	request crashRequest
	count   int
	// changed is true once the call has changed a file. A crash before that equals one between calls.
	changed bool
	err     error
}

// armed is set during a call that is to crash, until it does.
var armed atomic.Pointer[crashPoints]

func (c *crashPoints) arm(dir string, request crashRequest) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.dir, c.request, c.count, c.changed, c.err = dir, request, 0, false, nil
	if request.At > 0 {
		armed.Store(c)
	}
}

func (c *crashPoints) disarm() (crashed bool, err error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	armed.Store(nil)
	return c.request.At > 0 && c.count == c.request.At, c.err
}

func (c *crashPoints) mark() {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if armed.Load() != c {
		return
	}
	if c.count++; c.count == c.request.At {
		// The copy's own file changes are not crash points.
		armed.Store(nil)
		c.err = copyFolder(c.dir, c.request.Dir)
	}
}

// beforeFileChange is called by simbuild's package os, on one goroutine at a time.
func beforeFileChange(path, otherPath string) {
	c := armed.Load()
	if c == nil || !isInside(path, c.dir) && !isInside(otherPath, c.dir) {
		return
	}
	if c.changed {
		c.mark()
	}
	c.changed = true
}

func isInside(path, dir string) bool {
	const separator = string(filepath.Separator)
	path, pathErr := filepath.Abs(path)
	dir, dirErr := filepath.Abs(dir)
	if pathErr != nil || dirErr != nil || strings.HasPrefix(path+separator, dir+separator) {
		return true
	}
	// Some stores resolve symbolic links, such as the one to macOS's temporary folder.
	dir, err := filepath.EvalSymlinks(dir)
	return err == nil && strings.HasPrefix(path+separator, dir+separator)
}
