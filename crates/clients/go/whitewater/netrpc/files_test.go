package netrpc

import (
	"fmt"
	"io/fs"
	"math/rand"
	"os"
	"path/filepath"
	"reflect"
	"testing"
)

func listFolder(t *testing.T, root string) map[string]string {
	found := map[string]string{}
	err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		data, _ := os.ReadFile(path)
		found[path] = string(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestEveryVersionOfAFolderIsRestored(t *testing.T) {
	f, random := &folder{path: t.TempDir()}, rand.New(rand.NewSource(1))
	f.restore(nil)
	name := func() string {
		return filepath.Join(f.path, [...]string{"", "", "", "sub"}[random.Intn(4)], fmt.Sprint(random.Intn(3*maxScannedFiles)))
	}
	var open *os.File
	versions := map[*fileChange]map[string]string{}
	// An operation may fail, as when its file is missing.
	for step := 0; step < 600; step++ {
		path, other, sub := name(), name(), filepath.Join(f.path, "sub")
		switch choice := random.Intn(20); {
		case choice < 8:
			f.noteChange(path, path)
			_ = os.WriteFile(path, fmt.Append(nil, step), 0o600)
		case choice < 10:
			f.noteChange(path, path)
			open.Close()
			open, _ = os.Create(path)
			f.noteChange(path, other)
			_ = os.Rename(path, other)
		case choice < 15 && open != nil:
			f.noteChange(open.Name(), open.Name())
			_, _ = open.WriteString("more")
		case choice < 17:
			f.noteChange(path, path)
			_ = os.Remove(path)
		case choice < 19:
			f.noteChange(sub, sub)
			_ = os.Mkdir(sub, 0o700)
		default:
			f.noteChange(sub, sub)
			_ = os.RemoveAll(sub)
		}
		if version := f.read(); step%10 == 0 {
			versions[version] = listFolder(t, f.path)
		}
	}
	open.Close()
	for version, want := range versions {
		if f.restore(version); !reflect.DeepEqual(listFolder(t, f.path), want) {
			t.Fatalf("got %v, want %v", listFolder(t, f.path), want)
		}
	}
}
