// Recognises the RPCs of figures 2 and 13 by their names and types. If it misses one of yours, extend a pattern.

package main

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	ww "whitewater"
)

// The patterns match names in lower case, without underscores. The name of a nested field includes its parents'.
var (
	preVoteName  = regexp.MustCompile(`pre(request)?(vote|elect)`)
	voteName     = regexp.MustCompile(`vot(e|ing)|elect|ballot|candidate`)
	snapshotName = regexp.MustCompile(`snap|lastinclude`)
	appendName   = regexp.MustCompile(`append|entr(y|ies)|heartbeat|replicat|commit`)

	termName       = regexp.MustCompile(`term|epoch`)
	entryName      = regexp.MustCompile(`pre|last|before|log|snap|include|commit|entry`)
	previousName   = regexp.MustCompile(`pre|before`)
	lastName       = regexp.MustCompile(`last|include|snap|index|idx`)
	commitName     = regexp.MustCompile(`commit`)
	notAnIndexName = regexp.MustCompile(`term|epoch|leader(id|index)|offset|size`)
	grantedName    = regexp.MustCompile(`succe|grant|accept|agree|approve|^(is)?(ok|voted?)$`)
)

// layout says where an RPC has the values that the checks use. A field that it lacks is nil.
type layout struct {
	// kind is empty for an RPC that is not in the paper. Traces then show customKind.
	kind, customKind ww.Kind
	// index is prevLogIndex or lastIncludedIndex. preVote is a flag that makes a RequestVote hypothetical.
	term, index, prevTerm, entries, commitIndex, preVote *field
	granted                                              *field
}

func inferLayout(method string, args, reply reflect.Type) layout {
	fields := listFields(args)
	l := layout{kind: inferKind(normalize(method), fields), customKind: customKind(method)}
	if l.kind == "" {
		return l
	}
	if l.term = find(fields, isInteger, termName, entryName); l.term == nil {
		panic(fmt.Sprintf("cannot find the sender's term in %v; add its name to termName in names.go", args))
	}
	l.granted = find(listFields(reply), isBool, grantedName, nil)
	switch l.kind {
	case ww.RequestVote:
		l.preVote = find(fields, isBool, previousName, nil)
	case ww.AppendEntries:
		previous := slices.DeleteFunc(slices.Clone(fields), func(f *field) bool {
			return !previousName.MatchString(f.name)
		})
		l.index, l.prevTerm = find(previous, isInteger, nil, termName), find(previous, isInteger, termName, nil)
		l.entries = find(fields, isList, nil, nil)
		l.commitIndex = find(fields, isInteger, commitName, termName)
	case ww.InstallSnapshot:
		l.index = find(fields, isInteger, lastName, notAnIndexName)
	}
	return l
}

// inferKind goes by the name of the method or, if that says nothing, by its arguments.
func inferKind(method string, fields []*field) ww.Kind {
	switch {
	case preVoteName.MatchString(method):
		return ""
	case voteName.MatchString(method):
		return ww.RequestVote
	case snapshotName.MatchString(method):
		return ww.InstallSnapshot
	case appendName.MatchString(method):
		return ww.AppendEntries
	case find(fields, isInteger, termName, entryName) == nil:
		return ""
	case find(fields, isList, nil, nil) != nil && find(fields, isInteger, commitName, nil) != nil:
		return ww.AppendEntries
	case find(fields, isInteger, snapshotName, nil) != nil:
		return ww.InstallSnapshot
	case find(fields, isInteger, voteName, nil) != nil:
		return ww.RequestVote
	}
	return ""
}

// customKind has a prefix, because a name such as PreVote would enable checks of rules that the lab does not have.
func customKind(method string) ww.Kind {
	name := "Lab" + regexp.MustCompile(`[^A-Za-z0-9]`).ReplaceAllString(method, "")
	return ww.Kind(name[:min(len(name), 26)]) // A kind has at most 32 letters, with the suffix of its reply.
}

func normalize(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }

// field is an exported field of a message, or of a struct within it.
type field struct {
	name string
	path []int
	typ  reflect.Type
}

const maxDepth = 3

// listFields returns the outer fields first.
func listFields(message reflect.Type) []*field {
	fields := []*field{{typ: message}}
	for i := 0; i < len(fields); i++ {
		parent := fields[i]
		if parent.typ.Kind() == reflect.Pointer {
			parent.typ = parent.typ.Elem()
		}
		if parent.typ.Kind() != reflect.Struct || len(parent.path) == maxDepth {
			continue
		}
		for j := range parent.typ.NumField() {
			if f := parent.typ.Field(j); f.IsExported() {
				name := parent.name
				if !f.Anonymous {
					name += normalize(f.Name)
				}
				fields = append(fields, &field{name, append(slices.Clone(parent.path), j), f.Type})
			}
		}
	}
	return fields[1:]
}

// find returns the first field of the right type whose name matches include but not exclude. Either may be nil.
func find(fields []*field, hasType func(reflect.Type) bool, include, exclude *regexp.Regexp) *field {
	for _, f := range fields {
		if hasType(f.typ) && (include == nil || include.MatchString(f.name)) &&
			(exclude == nil || !exclude.MatchString(f.name)) {
			return f
		}
	}
	return nil
}

func isInteger(t reflect.Type) bool { return t.Kind() >= reflect.Int && t.Kind() <= reflect.Uint64 }
func isBool(t reflect.Type) bool    { return t.Kind() == reflect.Bool }
func isList(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() != reflect.Uint8
}

// value returns the zero Value if the field is missing or behind a nil pointer.
func (f *field) value(message reflect.Value) reflect.Value {
	if f == nil {
		return reflect.Value{}
	}
	value, _ := reflect.Indirect(message).FieldByIndexErr(f.path)
	return reflect.Indirect(value)
}

func (f *field) isTrue(message reflect.Value) bool {
	value := f.value(message)
	return value.IsValid() && value.Bool()
}

// number returns an integer, or the length of a list. Solutions use negative numbers for "none", which is 0 here.
func (f *field) number(message reflect.Value) uint64 {
	switch value := f.value(message); {
	case value.CanInt():
		return uint64(max(value.Int(), 0))
	case value.CanUint():
		return value.Uint()
	case value.IsValid():
		return uint64(value.Len())
	}
	return 0
}
