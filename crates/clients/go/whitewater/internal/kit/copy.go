// Copies of RPC arguments and replies, as labrpc and net/rpc make them.

package kit

import (
	"bytes"
	"encoding"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"reflect"
)

// One gob stream serves all RPCs, because a new one would compile each type again.
var (
	wire             bytes.Buffer
	encoder, decoder = gob.NewEncoder(&wire), gob.NewDecoder(&wire)
)

func resetGobStream() {
	wire.Reset()
	encoder, decoder = gob.NewEncoder(&wire), gob.NewDecoder(&wire)
}

// codec is gob, or the JSON of jsonrpc.
type codec struct{ isJSON bool }

// transfer copies a value through the codec, which drops private fields. Gob does not overwrite with zero values.
func (c codec) transfer(from, to any) {
	if c.isJSON {
		data, err := json.Marshal(from)
		if err == nil {
			err = json.Unmarshal(data, to)
		}
		if err != nil {
			panic(fmt.Sprintf("cannot send %T: %v", from, err))
		}
		return
	}
	err := encoder.Encode(from)
	if err == nil {
		err = decoder.Decode(to)
	}
	if err != nil {
		resetGobStream()
		panic(fmt.Sprintf("cannot send %T: %v", from, err))
	}
}

// clone is transfer into a new value. It avoids gob where it can, because a leader resends its whole backlog
// with every new entry.
func (c codec) clone(value any, as reflect.Type) reflect.Value {
	if from := reflect.Indirect(reflect.ValueOf(value)); !c.isJSON && from.IsValid() && reflect.TypeOf(value) == as {
		to := reflect.New(from.Type())
		if to.Elem().Set(from); detach(to.Elem()) {
			if as.Kind() == reflect.Pointer {
				return to
			}
			return to.Elem()
		}
	}
	to := reflect.New(as)
	c.transfer(value, to.Interface())
	return to.Elem()
}

// convert returns a copy from clone as the type that its receiver declares. To gob, a pointer equals its target.
func (c codec) convert(value reflect.Value, as reflect.Type) reflect.Value {
	switch {
	case value.Type() == as:
		return value
	case reflect.Indirect(value).Type() == as:
		return value.Elem()
	case value.CanAddr() && value.Addr().Type() == as:
		return value.Addr()
	}
	return c.clone(value.Interface(), as)
}

// detach replaces the slices in a shallow copy with copies. It returns false if gob might give another result.
func detach(value reflect.Value) bool {
	if isPrivate := !value.CanSet(); isPrivate || hasOwnEncoding(value.Type()) {
		return false
	}
	switch value.Kind() {
	case reflect.Interface:
		return value.IsNil() || value.Elem().Type() == reflect.TypeOf("")
	case reflect.Struct:
		for i := 0; i < value.NumField(); i++ {
			if !detach(value.Field(i)) {
				return false
			}
		}
		return true
	case reflect.Slice:
		// An empty slice becomes nil.
		value.Set(reflect.AppendSlice(reflect.Zero(value.Type()), value))
		if isFlat(value.Type().Elem()) {
			return true
		}
		for i := 0; i < value.Len(); i++ {
			if !detach(value.Index(i)) {
				return false
			}
		}
		return true
	}
	return isFlat(value.Type())
}

// ownEncodings caches hasOwnEncoding.
var ownEncodings = map[reflect.Type]bool{}

// hasOwnEncoding reports whether gob would call a method of the type.
func hasOwnEncoding(t reflect.Type) bool {
	// This is the usual case, and a predeclared type has no methods.
	if t.Kind() != reflect.Struct && t.PkgPath() == "" {
		return false
	}
	has, isKnown := ownEncodings[t]
	if !isKnown {
		switch reflect.New(t).Interface().(type) {
		case gob.GobEncoder, gob.GobDecoder, encoding.BinaryMarshaler, encoding.BinaryUnmarshaler:
			has = true
		}
		ownEncodings[t] = has
	}
	return has
}

// flatStructs caches isFlat.
var flatStructs = map[reflect.Type]bool{}

// isFlat reports whether an assignment copies a value as gob would.
func isFlat(t reflect.Type) bool {
	if hasOwnEncoding(t) {
		return false
	}
	if t.Kind() != reflect.Struct {
		return isInteger(t) || isBool(t) || t.Kind() == reflect.String
	}
	flat, isKnown := flatStructs[t]
	if !isKnown {
		flat = true
		for i := 0; i < t.NumField(); i++ {
			flat = flat && t.Field(i).IsExported() && isFlat(t.Field(i).Type)
		}
		flatStructs[t] = flat
	}
	return flat
}
