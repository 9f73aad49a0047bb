// Gives each node a real folder. The simulated disk decides which version of it a restart finds.

package netrpc

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sort"
	"strconv"
	"strings"
	"syscall"
)

// fileChange ends the history of a folder, which gives each version without a copy.
type fileChange struct {
	previous             *fileChange
	path                 string
	data                 []byte
	isFolder, isDeletion bool
}

type folder struct {
	path string
	// last is the version that was last read or restored, and files has its contents by path.
	last  *fileChange
	files map[string]*fileChange
	// changed has the paths that may differ from that version.
	changed map[string]bool
	// renamedTo has the later names of a file, whose open handles still report the first.
	renamedTo map[string]string
}

// maxScannedFiles is the size up to which a folder is read whole, which also finds writes that bypass package os.
const maxScannedFiles = 16

var (
	// folders are reused by all runs, because most Rafts leave them empty.
	folders = map[int]*folder{}
	// hasSynced is true if any node of this run has asked for an fsync.
	hasSynced bool
)

// foldersRoot is beside the executable, and has a folder for each process ID.
func foldersRoot() string {
	path, err := os.Executable()
	check(err)
	// The Raft may get the same path from os.Getwd.
	path, err = filepath.EvalSymlinks(path)
	check(err)
	return path + ".nodes"
}

func enterFolder(node int) {
	if folders[node] == nil {
		path := filepath.Join(foldersRoot(), strconv.Itoa(os.Getpid()), strconv.Itoa(node))
		// An earlier process may have had the same ID.
		check(os.RemoveAll(path))
		check(os.MkdirAll(path, 0o700))
		folders[node] = &folder{path: path}
	}
	check(os.Chdir(folders[node].path))
}

// removeAbandonedFolders cleans up after earlier processes, which Whitewater kills. Others may do so at the same time.
func removeAbandonedFolders() {
	entries, _ := os.ReadDir(foldersRoot())
	for _, entry := range entries {
		id, _ := strconv.Atoi(entry.Name())
		if process, err := os.FindProcess(id); err != nil || process.Signal(syscall.Signal(0)) == os.ErrProcessDone {
			_ = os.RemoveAll(filepath.Join(foldersRoot(), entry.Name()))
		}
	}
}

func check(err error) {
	if err != nil {
		panic(fmt.Sprintf("cannot keep a node's files: %v; check the space and the permissions there", err))
	}
}

func (n *Node) beforeFileChange(path, otherPath string) {
	paths := [...]string{path, otherPath}
	for i, path := range paths {
		if path == "" || path == "/dev/stdout" || path == "/dev/stderr" || path == os.DevNull {
			return
		}
		full := filepath.Clean(path)
		if !filepath.IsAbs(path) {
			full = filepath.Join(n.folder.path, path)
		}
		if full != n.folder.path && !strings.HasPrefix(full, n.folder.path+string(filepath.Separator)) {
			panic(fmt.Sprintf("the Raft changes %s, which is not on its simulated disk; give it a relative path", path))
		}
		paths[i] = full
	}
	n.server.BeforeWrite(n.readDisk)
	n.folder.noteChange(paths[0], paths[1])
}

func (n *Node) checkSynced() {
	if !hasSynced && n.Storage.last == nil {
		panic("the Raft writes files but has not called File.Sync, so a power failure can lose its term, vote and log; " +
			"call it before sending. To test the rest, set AtomicWrites, or NoPersistence if no file has that state. " +
			"The kit also sees O_SYNC and, on Linux, the system calls fsync and fdatasync, but no other way to sync")
	}
}

// noteChange gets two different paths for a rename.
func (f *folder) noteChange(path, otherPath string) {
	if otherPath != path {
		f.renamedTo[path] = otherPath
	}
	f.changed[path] = true
	// Names can form a cycle.
	for later, count := f.renamedTo[path], 0; later != "" && count < len(f.renamedTo); later, count = f.renamedTo[later], count+1 {
		f.changed[later] = true
	}
}

// read returns the current version.
func (f *folder) read() *fileChange {
	if len(f.changed) == 0 {
		return f.last
	}
	needsScan := len(f.files) <= maxScannedFiles
	for path := range f.changed {
		// A folder takes its files along.
		needsScan = needsScan || f.update(path)
	}
	if needsScan {
		f.scan()
	}
	f.changed = map[string]bool{}
	return f.last
}

func (f *folder) scan() {
	found := map[string]bool{}
	check(filepath.WalkDir(f.path, func(path string, _ fs.DirEntry, err error) error {
		if found[path] = true; err == nil && path != f.path {
			f.update(path)
		}
		return err
	}))
	for path := range f.files {
		if !found[path] {
			f.update(path)
		}
	}
}

// update records what is at a path now. It reports whether that is or was a folder.
func (f *folder) update(path string) bool {
	old, now := f.files[path], &fileChange{previous: f.last, path: path}
	var err error
	if now.data, err = os.ReadFile(path); err != nil {
		info, statErr := os.Stat(path)
		if now.isDeletion = statErr != nil; !now.isDeletion && !info.IsDir() {
			check(err)
		}
		now.isFolder = !now.isDeletion
	}
	switch {
	case path == f.path, old == nil && now.isDeletion:
	case now.isDeletion:
		f.last = now
		delete(f.files, path)
	case old == nil || old.isFolder != now.isFolder || !bytes.Equal(old.data, now.data):
		f.last, f.files[path] = now, now
	}
	return now.isFolder || old != nil && old.isFolder
}

// restore creates the files anew, so that the locks of the crashed process do not apply to them.
func (f *folder) restore(last *fileChange) {
	if len(f.files) > 0 || len(f.changed) > 0 {
		entries, err := os.ReadDir(f.path)
		check(err)
		for _, entry := range entries {
			check(os.RemoveAll(filepath.Join(f.path, entry.Name())))
		}
	}
	f.last, f.files, f.changed, f.renamedTo = last, map[string]*fileChange{}, map[string]bool{}, map[string]string{}
	var paths []string
	seen := map[string]bool{}
	for c := last; c != nil; c = c.previous {
		if !seen[c.path] && !c.isDeletion {
			f.files[c.path], paths = c, append(paths, c.path)
		}
		seen[c.path] = true
	}
	// A folder precedes its files.
	sort.Strings(paths)
	for _, path := range paths {
		if saved := f.files[path]; saved.isFolder {
			check(os.Mkdir(path, 0o700))
		} else {
			check(os.WriteFile(path, saved.data, 0o600))
		}
	}
}
