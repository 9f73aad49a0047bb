// Command planted is a log store and stable store for hashicorp/raft. Its argument selects a bug, or is "none".
// With "commit-ok" and the other names that begin so, it also tracks the commit index.
package main

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"

	"whitewater/store/hashicorp"
)

var bug = os.Args[1]

// fileStore replaces its only file at every write.
type fileStore struct {
	Logs   map[uint64]raft.Log
	Values map[string][]byte
	Commit uint64
	dir    string
	// unstored has the entries of the last StoreLogs, if that has failed.
	unstored map[uint64]raft.Log
}

func main() {
	if strings.HasPrefix(bug, "commit-") {
		hashicorp.Serve(nil, hashicorp.Spec[*trackingStore]{Open: openTracking})
	} else {
		hashicorp.Serve(nil, hashicorp.Spec[*fileStore]{Open: open})
	}
}

func open(dir string) (*fileStore, error) {
	s := &fileStore{Logs: map[uint64]raft.Log{}, Values: map[string][]byte{}, dir: dir}
	data, err := os.ReadFile(filepath.Join(dir, "state"))
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	} else if err != nil {
		return nil, err
	}
	return s, json.Unmarshal(data, s)
}

func (s *fileStore) save() error {
	data, _ := json.Marshal(s)
	temporary := filepath.Join(s.dir, "state.tmp")
	if err := os.WriteFile(temporary, data, 0o644); err != nil {
		return err
	}
	if err := fsync(temporary); err != nil {
		return err
	}
	if err := os.Rename(temporary, filepath.Join(s.dir, "state")); err != nil || bug == "no-folder-sync" {
		return err
	}
	return fsync(s.dir)
}

func fsync(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	return file.Sync()
}

func (s *fileStore) FirstIndex() (first uint64, _ error) {
	for index := range s.Logs {
		if first == 0 || index < first {
			first = index
		}
	}
	return first, nil
}

func (s *fileStore) LastIndex() (last uint64, _ error) {
	for index := range s.Logs {
		if index > last {
			last = index
		}
	}
	return last, nil
}

func (s *fileStore) GetLog(index uint64, log *raft.Log) error {
	stored, found := s.Logs[index]
	if !found && bug == "cache-early" {
		stored, found = s.unstored[index]
	}
	if !found {
		return raft.ErrLogNotFound
	}
	*log = stored
	if bug == "drops-extensions" {
		log.Extensions = nil
	}
	return nil
}

func (s *fileStore) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

func (s *fileStore) StoreLogs(logs []*raft.Log) error {
	for _, log := range logs {
		s.Logs[log.Index] = *log
	}
	s.unstored = map[uint64]raft.Log{}
	err := s.save()
	// The other variants keep a failed batch, which their next write makes durable.
	if err != nil && strings.HasPrefix(bug, "cache-") {
		for _, log := range logs {
			s.unstored[log.Index] = *log
			delete(s.Logs, log.Index)
		}
	}
	return err
}

func (s *fileStore) DeleteRange(min, max uint64) error {
	if bug == "exclusive-range" {
		max--
	}
	for index := min; index <= max; index++ {
		delete(s.Logs, index)
	}
	return s.save()
}

func (s *fileStore) Set(key, value []byte) error {
	s.Values[string(key)] = value
	return s.save()
}

func (s *fileStore) Get(key []byte) ([]byte, error) {
	value, found := s.Values[string(key)]
	if !found {
		return nil, errors.New("not found")
	}
	return value, nil
}

func (s *fileStore) SetUint64(key []byte, value uint64) error {
	return s.Set(key, strconv.AppendUint(nil, value, 10))
}

func (s *fileStore) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(string(value), 10, 64)
}
