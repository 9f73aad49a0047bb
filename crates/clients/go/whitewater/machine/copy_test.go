package machine

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func TestCopyKeepsDataAroundHoles(t *testing.T) {
	from, to, name := t.TempDir(), t.TempDir(), filepath.Join("folder", "sparse")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(os.Mkdir(filepath.Join(from, "folder"), 0o700))
	file, err := os.Create(filepath.Join(from, name))
	check(err)
	defer file.Close()
	for _, offset := range []int64{0, blockSize - 1, 9*blockSize + 7} {
		_, err := file.WriteAt([]byte("data"), offset)
		check(err)
	}
	check(file.Truncate(20 * blockSize))
	check(copyFolder(from, to))
	want, _ := os.ReadFile(filepath.Join(from, name))
	if got, err := os.ReadFile(filepath.Join(to, name)); !bytes.Equal(got, want) {
		t.Errorf("the copy differs: %d of %d bytes, %v", len(got), len(want), err)
	}
}

func TestSiblingFolderIsNotInside(t *testing.T) {
	for path, want := range map[string]bool{"n1": true, "n1/a/b": true, "n1-copy/a": false, "n1/../n2": false} {
		if isInside(path, "n1") != want {
			t.Errorf("%s: want %v", path, want)
		}
	}
}
