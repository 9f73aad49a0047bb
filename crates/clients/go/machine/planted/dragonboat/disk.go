package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"whitewater/machine"
)

// onDisk writes only in Sync, which is the least that the library allows.
type onDisk struct {
	concurrent
	dir string
}

func (m *onDisk) Open(<-chan struct{}) (uint64, error) {
	data, err := os.ReadFile(filepath.Join(m.dir, "tally"))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	} else if err == nil {
		err = json.Unmarshal(data, &m.tally)
	}
	return m.Applied, err
}

func (m *onDisk) Sync() error {
	path := filepath.Join(m.dir, "tally")
	if err := os.WriteFile(path+".new", machine.JSON(m.tally), 0o600); err != nil {
		return err
	}
	if err := fsync(path + ".new"); err != nil {
		return err
	}
	if err := os.Rename(path+".new", path); err != nil || bug == "no-folder-sync" {
		return err
	}
	return fsync(m.dir)
}

func fsync(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	return file.Sync()
}

func (m *onDisk) SaveSnapshot(prepared any, w io.Writer, stop <-chan struct{}) error {
	if bug == "streams-file" {
		if data, err := os.ReadFile(filepath.Join(m.dir, "tally")); err == nil {
			prepared = json.RawMessage(data)
		}
	}
	return save(prepared, w, stop)
}

func (m *onDisk) RecoverFromSnapshot(r io.Reader, stop <-chan struct{}) error {
	if bug == "keeps-index" {
		defer func(index uint64) { m.Applied = index }(m.Applied)
	}
	return m.tally.RecoverFromSnapshot(r, nil, stop)
}

// withFiles puts its whole snapshot in an external file.
type withFiles struct {
	regular
	dir string
}

const fileID, fileFormat = 7, "json"

func (m *withFiles) SaveSnapshot(_ io.Writer, files ISnapshotFileCollection, _ <-chan struct{}) error {
	path := filepath.Join(m.dir, "export")
	if bug != "overwrites" {
		_ = os.Remove(path)
	}
	files.AddFile(fileID, path, []byte(fileFormat))
	return os.WriteFile(path, machine.JSON(m.tally), 0o600)
}

func (m *withFiles) RecoverFromSnapshot(_ io.Reader, files []SnapshotFile, stop <-chan struct{}) error {
	if len(files) != 1 || files[0].FileID != fileID || string(files[0].Metadata) != fileFormat {
		return fmt.Errorf("unexpected files: %v", files)
	}
	if bug == "removes" {
		defer os.Remove(files[0].Filepath)
	}
	data, err := os.ReadFile(files[0].Filepath)
	if err != nil {
		return err
	}
	return m.tally.RecoverFromSnapshot(bytes.NewReader(data), nil, stop)
}
