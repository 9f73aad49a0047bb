package main

import "github.com/hashicorp/raft"

// trackingStore is a raft.CommitTrackingLogStore.
type trackingStore struct {
	*fileStore
	staged uint64
}

func openTracking(dir string) (*trackingStore, error) {
	s, err := open(dir)
	return &trackingStore{fileStore: s}, err
}

func (s *trackingStore) GetCommitIndex() (uint64, error) {
	last, err := s.LastIndex()
	if s.Commit > last || bug == "commit-is-last" {
		return last, err
	}
	return s.Commit, err
}

func (s *trackingStore) StageCommitIndex(index uint64) error {
	if s.staged = index; bug == "commit-early" {
		s.Commit = index
		return s.save()
	}
	return nil
}

func (s *trackingStore) StoreLogs(logs []*raft.Log) error {
	if bug == "commit-late" {
		if err := s.fileStore.StoreLogs(logs); err != nil {
			return err
		}
	}
	if bug != "commit-lost" {
		s.Commit = s.staged
	}
	return s.fileStore.StoreLogs(logs)
}
