// Gives each node a real folder. The simulated disk decides which version of it a restart finds.

package netrpc

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

type file struct {
	path     string
	data     []byte
	isFolder bool
}

type folder struct {
	path string
	// files is the last version that was read or restored. isStale is true if the folder may differ from it.
	files   []file
	isStale bool
}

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
		check(os.MkdirAll(path, 0o700))
		// An earlier process may have had the same ID.
		folders[node] = &folder{path: path, isStale: true}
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

func (n *Node) beforeFileChange(paths ...string) {
	for _, path := range paths {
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
	}
	n.server.BeforeWrite(n.readDisk)
	n.folder.isStale = true
}

func (n *Node) checkSynced() {
	if !hasSynced && n.Storage.last == nil {
		panic("the Raft writes files but has not called File.Sync, so a power failure can lose its term, vote and log; " +
			"call it before sending. To test the rest, set AtomicWrites, or NoPersistence if no file has that state")
	}
}

func (f *folder) read() []file {
	if !f.isStale {
		return f.files
	}
	f.files, f.isStale = nil, false
	check(filepath.WalkDir(f.path, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == f.path {
			return err
		}
		found := file{path: path, isFolder: entry.IsDir()}
		if !found.isFolder {
			found.data, err = os.ReadFile(path)
		}
		f.files = append(f.files, found)
		return err
	}))
	return f.files
}

// restore creates the files anew, so that the locks of the crashed process do not apply to them.
func (f *folder) restore(files []file) {
	for _, old := range f.read() {
		check(os.RemoveAll(old.path))
	}
	for _, saved := range files {
		if saved.isFolder {
			check(os.Mkdir(saved.path, 0o700))
		} else {
			check(os.WriteFile(saved.path, saved.data, 0o600))
		}
	}
	f.files = files
}
