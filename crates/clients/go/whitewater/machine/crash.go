package machine

import (
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
)

// crashPoints counts the crash points of one call, and acts at the requested one.
type crashPoints struct {
	mutex sync.Mutex
	dir   string
	// remaining counts down to the action.
	remaining int
	action    func()
	// changed is true once the call has changed a file. A crash before that equals one between calls.
	changed bool
}

// armed is set during a call that has an action, until that begins.
var armed atomic.Pointer[crashPoints]

func (c *crashPoints) arm(dir string, at int, action func()) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.dir, c.remaining, c.action, c.changed = dir, at, action, false
	armed.Store(c)
}

// disarm waits for an action that is running.
func (c *crashPoints) disarm() {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	armed.Store(nil)
}

func (c *crashPoints) mark() {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if armed.Load() != c {
		return
	}
	if c.remaining--; c.remaining == 0 {
		// The action's own file changes are not crash points.
		armed.Store(nil)
		c.action()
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
