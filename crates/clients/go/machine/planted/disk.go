package main

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// save stores the state and the applied index. It marks no crash points: simbuild finds them.
func (q *queue) save() {
	dir := q.env.Dir
	switch {
	case !inFamily("disk"):
		return
	case variant == "disk-index-first":
		replaceFile(dir, stored{load(dir).State, q.Applied})
	case variant == "disk-index-last":
		replaceFile(dir, stored{q.State, load(dir).Applied})
	}
	replaceFile(dir, q.stored)
}

// replaceFile is atomic.
func replaceFile(dir string, s stored) {
	file, err := os.Create(filepath.Join(dir, "db.new"))
	must(err)
	must(json.NewEncoder(file).Encode(s))
	if variant != "disk-no-fsync" {
		must(file.Sync())
	}
	must(file.Close())
	must(os.Rename(filepath.Join(dir, "db.new"), filepath.Join(dir, "db")))
}

func load(dir string) stored {
	s := emptyStored()
	if !inFamily("disk") {
		return s
	}
	if data, err := os.ReadFile(filepath.Join(dir, "db")); !errors.Is(err, fs.ErrNotExist) {
		must(err)
		must(json.Unmarshal(data, &s))
	}
	return s
}
