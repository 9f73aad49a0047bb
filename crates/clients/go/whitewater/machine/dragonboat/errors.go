package dragonboat

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"runtime"
	"strconv"
	"strings"
)

// These are the texts of the library's ErrSnapshotStopped, ErrSnapshotAborted and ErrSnapshotStreaming.
const (
	stoppedText   = "snapshot stopped"
	abortedText   = "snapshot aborted"
	streamingText = "failed to stream the snapshot"
)

// recognizes is true if the library would take err for its own error with that text.
func (a api) recognizes(err error, text string) bool {
	found, isJoined := find(err, text)
	switch {
	case found == nil:
		return false
	// v3 compares errors with ==.
	case a.isV3:
		return !isJoined && cause(err) == nil
	}
	return !isJoined || followsJoins(sourceFile(found))
}

// find returns the innermost error with that text, and whether one with several causes wraps it.
func find(err error, text string) (found error, isJoined bool) {
	for cause(err) != nil {
		err = cause(err)
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, part := range joined.Unwrap() {
			if found, _ = find(part, text); found != nil {
				return found, true
			}
		}
	} else if err != nil && err.Error() == text {
		return err, false
	}
	return nil, false
}

// cause unwraps an error as v4 does, which uses github.com/cockroachdb/errors.
func cause(err error) error {
	if wrapper, ok := err.(interface{ Cause() error }); ok {
		return wrapper.Cause()
	}
	return errors.Unwrap(err)
}

// sourceFile returns the file that defines an error's type. Its path has the version of its module, which the build
// information of a test lacks.
func sourceFile(err error) string {
	method, _ := reflect.TypeOf(err).MethodByName("Error")
	function := runtime.FuncForPC(method.Func.Pointer())
	file, _ := function.FileLine(function.Entry())
	return file
}

var errorsVersion = regexp.MustCompile(`cockroachdb/errors@v1\.(\d+)\.`)

// followsJoins is true if the package with this file, which has made the library's error, finds it in a joined one.
// cockroachdb/errors does so since 1.11, and v4 requires only 1.9. A vendored copy shows no version, and counts as old.
func followsJoins(file string) bool {
	if match := errorsVersion.FindStringSubmatch(file); match != nil {
		minor, _ := strconv.Atoi(match[1])
		return minor >= 11
	}
	return !strings.Contains(file, "cockroachdb/errors")
}

// explainJoined adds the remedy to an error that the library would have recognized on its own.
func explainJoined(err error) error {
	for _, text := range []string{stoppedText, abortedText, streamingText} {
		if _, isJoined := find(err, text); isJoined {
			return fmt.Errorf("%w\n  return the library's error on its own; "+
				"it finds a joined one only in v4, with cockroachdb/errors 1.11 or later", err)
		}
	}
	return err
}
