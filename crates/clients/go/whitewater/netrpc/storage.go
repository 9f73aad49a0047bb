// A key-value storage on the simulated disk.

package netrpc

import (
	"path/filepath"
	"sort"
	"strconv"
	"strings"

	"whitewater/internal/kit"
)

// Storage is a durable map. Each change is atomic, and durable when it returns. A crash can separate two changes.
type Storage struct {
	node   *Node
	values map[string]string
	last   *change
}

// change ends the history of a storage, which gives each version without a copy.
type change struct {
	previous   *change
	key, value string
	isDeletion bool
}

// contents is a version of a node's disk.
type contents struct {
	last  *change
	files *fileChange
}

func (n *Node) readDisk() any {
	disk := contents{n.Storage.last, n.folder.read()}
	if !n.server.Start.Portable {
		return disk
	}
	// Each name has a kind, and a key or a relative path. That is quoted, because it need not be valid UTF-8.
	values := kit.Values{}
	for key, value := range n.Storage.values {
		values["key "+strconv.Quote(key)] = value
	}
	for path, file := range n.folder.files {
		kind := "file "
		if file.isFolder {
			kind = "folder "
		}
		values[kind+strconv.Quote(path[len(n.folder.path)+1:])] = string(file.data)
	}
	return values
}

// contentsOf reads what readDisk has returned in a portable run.
func (n *Node) contentsOf(values kit.Values) (disk contents) {
	for name, value := range values {
		kind, quoted, _ := strings.Cut(name, " ")
		if key, _ := strconv.Unquote(quoted); kind == "key" {
			disk.last = &change{previous: disk.last, key: key, value: value}
		} else {
			path := filepath.Join(n.folder.path, key)
			disk.files = &fileChange{previous: disk.files, path: path, data: []byte(value), isFolder: kind == "folder"}
		}
	}
	return disk
}

func (n *Node) recoverDisk() {
	saved, _ := n.server.Saved()
	disk, _ := saved.(contents)
	if values, ok := saved.(kit.Values); ok {
		disk = n.contentsOf(values)
	}
	n.folder.restore(disk.files)
	n.Storage = &Storage{node: n, values: map[string]string{}, last: disk.last}
	seen := map[string]bool{}
	for c := disk.last; c != nil; c = c.previous {
		if !seen[c.key] && !c.isDeletion {
			n.Storage.values[c.key] = c.value
		}
		seen[c.key] = true
	}
}

// Set stores a copy of value.
func (s *Storage) Set(key string, value []byte) {
	if old, ok := s.values[key]; !ok || old != string(value) {
		s.record(change{key: key, value: string(value)})
		s.values[key] = s.last.value
	}
}

// Delete removes a key, if it exists.
func (s *Storage) Delete(key string) {
	s.record(change{key: key, isDeletion: true})
	delete(s.values, key)
}

func (s *Storage) record(c change) {
	s.node.server.BeforeWrite(s.node.readDisk)
	c.previous = s.last
	s.last = &c
}

// Get returns a copy of the value, and whether the key exists.
func (s *Storage) Get(key string) ([]byte, bool) {
	if value, ok := s.values[key]; ok {
		return []byte(value), true
	}
	return nil, false
}

// HasData reports whether any key exists.
func (s *Storage) HasData() bool { return len(s.values) > 0 }

// Keys returns all keys, sorted.
func (s *Storage) Keys() (keys []string) {
	for key := range s.values {
		keys = append(keys, key)
	}
	sort.Strings(keys)
	return keys
}
