package main

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"whitewater/machine"
)

// database is the store of the durable models. Changes stay in memory until commit writes them atomically.
type database struct {
	Values  map[string]int
	Applied uint64
	path    string
}

func openDatabase(env *machine.Env) *database {
	db := &database{Values: map[string]int{}, path: filepath.Join(env.Dir, "db")}
	if data, err := os.ReadFile(db.path); !errors.Is(err, fs.ErrNotExist) {
		must(err)
		must(json.Unmarshal(data, db))
	}
	return db
}

func (db *database) commit() {
	file, err := os.Create(db.path + ".new")
	must(err)
	must(json.NewEncoder(file).Encode(db))
	must(file.Sync())
	must(file.Close())
	must(os.Rename(db.path+".new", db.path))
}

func (db *database) restore(snapshot []byte) {
	db.Values = map[string]int{}
	must(json.Unmarshal(snapshot, db))
	db.commit()
}
