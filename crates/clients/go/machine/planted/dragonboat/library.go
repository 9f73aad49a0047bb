package main

import "errors"

// These stand in for the library's package statemachine.
type (
	Result struct{ Value uint64 }
	Entry  struct {
		Index  uint64
		Cmd    []byte
		Result Result
	}
	SnapshotFile struct {
		FileID   uint64
		Filepath string
		Metadata []byte
	}
	ISnapshotFileCollection interface{ AddFile(uint64, string, []byte) }
)

var (
	ErrSnapshotStopped = errors.New("snapshot stopped")
	ErrSnapshotAborted = errors.New("snapshot aborted")
)
