package store

import (
	"fmt"
	"reflect"
)

var allParts = []Part{VotePart, LogPart, SnapshotPart}

var interfaceOfPart = map[Part]reflect.Type{
	VotePart:     typeOf[VoteStore](),
	LogPart:      typeOf[LogStore](),
	SnapshotPart: typeOf[SnapshotStore](),
}

func typeOf[S any]() reflect.Type { return reflect.TypeOf((*S)(nil)).Elem() }

// selectParts returns the chosen parts, or if there are none, those that the store implements.
func selectParts(store reflect.Type, chosen []Part) ([]Part, error) {
	parts := chosen
	if len(chosen) == 0 {
		// One method selects a part, so that a wrong signature is an error instead of a part that goes untested.
		for _, part := range allParts {
			if hasAnyMethod(store, interfaceOfPart[part]) {
				parts = append(parts, part)
			}
		}
	}
	if len(parts) == 0 {
		return nil, fmt.Errorf("%v stores nothing; implement store.VoteStore, store.LogStore or store.SnapshotStore", store)
	}
	for _, part := range parts {
		required, known := interfaceOfPart[part]
		if !known {
			return nil, fmt.Errorf("Spec.Parts has the unknown part %q; choose from %q", part, allParts)
		}
		if !store.Implements(required) {
			return nil, fmt.Errorf("%v does not implement %v; check its methods, or set Spec.Parts without %q",
				store, required, part)
		}
	}
	return parts, nil
}

func hasAnyMethod(store, required reflect.Type) bool {
	for i := 0; i < required.NumMethod(); i++ {
		if _, found := store.MethodByName(required.Method(i).Name); found {
			return true
		}
	}
	return false
}
