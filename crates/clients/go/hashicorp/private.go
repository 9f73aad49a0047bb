package main

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/hashicorp/raft"
)

// privateFields points into a raft.Raft, and is only read. The public accessors, where a version has them, wait for
// the main goroutine, which may itself be waiting for the disk.
type privateFields struct {
	term, commitIndex, latestIndex *uint64
	latest                         *raft.Configuration
}

func findPrivateFields(r *raft.Raft) privateFields {
	return privateFields{
		term:        field[uint64](r, "currentTerm"),
		commitIndex: field[uint64](r, "commitIndex"),
		latestIndex: field[uint64](r, "configurations.latestIndex"),
		latest:      field[raft.Configuration](r, "configurations.latest"),
	}
}

func field[T any](r *raft.Raft, path string) *T {
	value := reflect.ValueOf(r).Elem()
	for _, name := range strings.Split(path, ".") {
		if value.Kind() == reflect.Struct {
			value = value.FieldByName(name)
		}
	}
	if want := reflect.TypeFor[T](); !value.IsValid() || value.Type() != want {
		panic(fmt.Sprintf("this version of raft.Raft has no field %s of type %s; adjust private.go", path, want))
	}
	return (*T)(value.Addr().UnsafePointer())
}
