package dump

import (
	"reflect"
	"strings"
	"unsafe"
)

// encoder writes the value at p. Working on addresses gives access to unexported fields.
type encoder func(d *Dumper, p unsafe.Pointer)

// codec is what is known about a type.
type codec struct {
	id     int
	encode encoder
	// empty is the dump of a nil pointer to the type.
	empty string
	// structName is set for a named struct that is written field by field, and for a pointer to one.
	structName string
	// fieldless is true for such a struct without fields.
	fieldless bool
	// isError is true if a value is represented by its message when it is in an interface.
	isError bool
}

// codecs is created outside the deterministic runtime, so its keys hash as usual.
var codecs = map[reflect.Type]*codec{}

var errorType = reflect.TypeOf((*error)(nil)).Elem()

// codecOf may return a codec whose encode is not yet set, while it builds that of a recursive type.
func codecOf(t reflect.Type) *codec {
	c := codecs[t]
	if c == nil {
		c = &codec{id: len(codecs), empty: "null", isError: isError(t)}
		codecs[t] = c
		c.encode = c.build(t)
	}
	return c
}

func (c *codec) build(t reflect.Type) encoder {
	if isOmitted(t) {
		note := omissionNoter(t)
		return func(d *Dumper, p unsafe.Pointer) {
			note(d, p)
			d.write("null")
		}
	}
	if isOpaque(t) {
		return refuse(t)
	}
	for _, special := range []func(reflect.Type) encoder{c.standardEncoder, c.treeEncoder} {
		if encode := special(t); encode != nil {
			return encode
		}
	}
	switch t.Kind() {
	case reflect.Struct:
		c.structName, c.fieldless = t.Name(), t.NumField() == 0
		return structEncoder(t)
	case reflect.Pointer:
		return c.pointerEncoder(t)
	case reflect.Interface:
		return interfaceEncoder(t)
	case reflect.Slice:
		return c.sliceEncoder(t)
	case reflect.Array:
		elements, length := elementsEncoder(t.Elem()), t.Len()
		return func(d *Dumper, p unsafe.Pointer) { elements(d, p, length) }
	case reflect.Map:
		return c.mapEncoder(t)
	}
	return scalarEncoder(t.Kind())
}

// isError is false for a response that has data beside an error, even if it embeds that error.
func isError(t reflect.Type) bool {
	if !t.Implements(errorType) {
		return false
	}
	_, wraps := t.MethodByName("Unwrap")
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if wraps || t.Kind() != reflect.Struct || strings.HasSuffix(strings.ToLower(t.Name()), "error") {
		return true
	}
	for i := 0; i < t.NumField(); i++ {
		if t.Field(i).Type == errorType {
			return false
		}
	}
	return true
}

func structEncoder(t reflect.Type) encoder {
	type field struct {
		key, place string
		offset     uintptr
		codec      *codec
	}
	type omission struct {
		place  string
		offset uintptr
		note   encoder
	}
	var fields []field
	var omissions []omission
	for i := 0; i < t.NumField(); i++ {
		f := t.Field(i)
		place := strings.TrimPrefix(t.Name()+"."+f.Name, ".")
		switch {
		case isInternalField(t, f):
		case isOmitted(f.Type):
			omissions = append(omissions, omission{place, f.Offset, omissionNoter(f.Type)})
		default:
			fields = append(fields, field{`"` + f.Name + `":`, place, f.Offset, codecOf(f.Type)})
		}
	}
	return func(d *Dumper, p unsafe.Pointer) {
		outer := d.field
		for _, o := range omissions {
			d.field = o.place
			o.note(d, unsafe.Add(p, o.offset))
		}
		d.open('{')
		for i := range fields {
			f := &fields[i]
			d.field = f.place
			d.write(f.key)
			f.codec.encode(d, unsafe.Add(p, f.offset))
			d.next()
		}
		d.close('}')
		d.field = outer
	}
}

func (c *codec) pointerEncoder(t reflect.Type) encoder {
	target := codecOf(t.Elem())
	c.structName, c.fieldless = target.structName, target.fieldless
	return func(d *Dumper, p unsafe.Pointer) {
		if p = *(*unsafe.Pointer)(p); p == nil {
			d.write(target.empty)
		} else {
			d.follow(reference{uintptr(p), 0, target.id}, target.encode, p)
		}
	}
}

func interfaceEncoder(t reflect.Type) encoder {
	if t == errorType {
		return func(d *Dumper, p unsafe.Pointer) { d.errorValue(reflect.ValueOf(*(*error)(p))) }
	}
	return func(d *Dumper, p unsafe.Pointer) { d.dynamic(reflect.NewAt(t, p).Elem().Elem(), true) }
}

// sliceHeader is the start of any slice.
type sliceHeader struct {
	data   unsafe.Pointer
	length int
}

func (c *codec) sliceEncoder(t reflect.Type) encoder {
	if c.empty = "[]"; t.Elem().Kind() == reflect.Uint8 {
		c.empty = `""`
	}
	elements := elementsEncoder(t.Elem())
	content := func(d *Dumper, p unsafe.Pointer) { elements(d, (*sliceHeader)(p).data, (*sliceHeader)(p).length) }
	return func(d *Dumper, p unsafe.Pointer) {
		if slice := (*sliceHeader)(p); slice.length == 0 {
			d.write(c.empty)
		} else {
			d.follow(reference{uintptr(slice.data), slice.length, c.id}, content, p)
		}
	}
}

func elementsEncoder(t reflect.Type) func(d *Dumper, first unsafe.Pointer, length int) {
	if t.Kind() == reflect.Uint8 {
		return func(d *Dumper, first unsafe.Pointer, length int) { d.bytes(unsafe.Slice((*byte)(first), length)) }
	}
	element, size := codecOf(t), t.Size()
	return func(d *Dumper, first unsafe.Pointer, length int) {
		d.open('[')
		for i := 0; i < length; i++ {
			element.encode(d, unsafe.Add(first, uintptr(i)*size))
			d.next()
		}
		d.close(']')
	}
}
