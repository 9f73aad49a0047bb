// Recognises the RPCs of figures 2 and 13 by their names and types.

package kit

import (
	"reflect"
	"regexp"
	"strings"

	ww "whitewater"
)

// The patterns match names in lower case, without underscores. The name of a nested field includes its parents'.
var (
	preVoteName  = regexp.MustCompile(`pre(request)?(vote|elect)`)
	replyName    = regexp.MustCompile(`(reply|response|resp|result|ack)(rpc|handler)?$`)
	voteName     = regexp.MustCompile(`vot(e|ing)|elect|ballot|candidate`)
	snapshotName = regexp.MustCompile(`snap|lastinclude`)
	appendName   = regexp.MustCompile(`append|entr(y|ies)|heartbeat|replicat|commit`)

	termName       = regexp.MustCompile(`term|epoch`)
	entryName      = regexp.MustCompile(`pre|last|before|log|snap|include|commit|entry`)
	previousName   = regexp.MustCompile(`pre|before`)
	lastName       = regexp.MustCompile(`last|include|snap|index|idx`)
	commitName     = regexp.MustCompile(`commit`)
	notAnIndexName = regexp.MustCompile(`term|epoch|leader(id|index)|offset|size`)
	logIndexName   = regexp.MustCompile(`^(prev|last)logindex$`)
	logTermName    = regexp.MustCompile(`^(prev|last)logterm$`)
	grantedName    = regexp.MustCompile(`succe|grant|accept|agree|approve|^(is)?(ok|voted?)$`)
)

// layout says where an RPC has the values that the checks use. A field that it lacks is nil.
type layout struct {
	// kind is empty for an RPC that is not in the paper. Traces then show customKind.
	kind, customKind ww.Kind
	// index is prevLogIndex or lastIncludedIndex. preVote is a flag that makes a RequestVote hypothetical.
	term, index, prevTerm, entries, commitIndex, preVote *field
	granted                                              *field
	// position has the index and term that a request states about its log, if they have the names of the paper.
	position [2]*field
	// isOneWay is true if the reply says nothing, as when the answer is an RPC of its own.
	isOneWay bool
}

func inferLayout(method string, args, reply reflect.Type) layout {
	fields := listFields(args)
	l := layout{kind: inferKind(normalize(method), fields), customKind: customKind(method)}
	if l.kind == "" {
		return l
	}
	if l.term = find(fields, isInteger, termName, entryName); l.term == nil {
		// Every RPC of the paper has a term. This may be a forwarded command.
		return layout{customKind: l.customKind}
	}
	l.granted = find(listFields(reply), isBool, grantedName, nil)
	l.isOneWay = l.granted == nil && find(listFields(reply), isInteger, nil, nil) == nil
	l.position = [2]*field{find(fields, isInteger, logIndexName, nil), find(fields, isInteger, logTermName, nil)}
	switch l.kind {
	case ww.RequestVote:
		l.preVote = find(fields, isBool, previousName, nil)
	case ww.AppendEntries:
		var previous []*field
		for _, f := range fields {
			if previousName.MatchString(f.name) {
				previous = append(previous, f)
			}
		}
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
	case preVoteName.MatchString(method), replyName.MatchString(method):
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

// customKind has a prefix, because a name such as PreVote would enable checks of rules that the Raft may not have.
func customKind(method string) ww.Kind {
	name := "Rpc" + regexp.MustCompile(`[^A-Za-z0-9]`).ReplaceAllString(method, "")
	if len(name) > 26 { // A kind has at most 32 letters, with the suffix of its reply.
		name = name[:26]
	}
	return ww.Kind(name)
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
	if message == nil {
		return nil
	}
	fields := []*field{{typ: message}}
	for i := 0; i < len(fields); i++ {
		parent := fields[i]
		if parent.typ.Kind() == reflect.Pointer {
			parent.typ = parent.typ.Elem()
		}
		if parent.typ.Kind() != reflect.Struct || len(parent.path) == maxDepth {
			continue
		}
		for j := 0; j < parent.typ.NumField(); j++ {
			if f := parent.typ.Field(j); f.IsExported() {
				name := parent.name
				if !f.Anonymous {
					name += normalize(f.Name)
				}
				fields = append(fields, &field{name, append(append([]int(nil), parent.path...), j), f.Type})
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
func isBytes(t reflect.Type) bool   { return t.Kind() == reflect.Slice && !isList(t) }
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

// number returns an integer plus shift, or the length of a list.
func (f *field) number(message reflect.Value, shift int) uint64 {
	return numberOf(f.value(message), shift)
}

func numberOf(value reflect.Value, shift int) uint64 {
	switch value = reflect.Indirect(value); {
	case value.CanInt():
		return natural(int(value.Int()) + shift)
	case value.CanUint():
		return natural(int(value.Uint()) + shift)
	case value.IsValid():
		return uint64(value.Len())
	}
	return 0
}

// natural maps the negative numbers, which Rafts use for "none", to 0.
func natural(number int) uint64 {
	if number < 0 {
		return 0
	}
	return uint64(number)
}
