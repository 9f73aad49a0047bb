// Package dump writes any Go value as JSON by reflection, so that equal states give equal JSON values.
//
// The dump has a value's content and not its representation: it ignores capacity, map order, the sharing of pointers,
// the shape of well-known trees, and whether an empty collection is nil.
package dump

import (
	"errors"
	"reflect"
	"strconv"
	"unsafe"
)

// limit is the protocol's max size of a state.
const limit = 4 << 20

// maxDepth keeps the nesting within what JSON parsers accept. Anything deeper, as in a linked list, becomes a string.
const maxDepth = 64

// ErrTooLarge is returned for a dump that exceeds the limit.
var ErrTooLarge = errors.New("it exceeds 4 MiB")

// Dumper holds the buffers for one dump at a time.
type Dumper struct {
	out []byte
	// dir differs between replicas, so strings have "$DIR" in its place.
	dir   string
	depth int
	// canonical is true inside a value that becomes a string. A parser cannot ignore the order of its keys.
	canonical bool
	// typed is true inside a map key, where values of different types are different keys.
	typed bool
	path  path
	// field is the struct field being written, for errors.
	field string
	// omitted describes what the dump has left out although it could hold data.
	omitted []string
}

// abort is the panic that ends a dump early.
type abort struct{ err error }

// New returns a Dumper for a replica that keeps its files in dir, which may be empty.
func New(dir string) *Dumper { return &Dumper{dir: dir} }

// State dumps a machine's state. The text is valid until the next dump.
func (d *Dumper) State(state any) ([]byte, error) {
	return d.dump(func() { d.value(reflect.ValueOf(state)) })
}

// Result is like State, but an error becomes {"error": message}.
func (d *Dumper) Result(result any) ([]byte, error) {
	return d.dump(func() {
		// The type tells apart results such as accepted{} and rejected{}.
		v := reflect.ValueOf(result)
		d.dynamic(v, v.IsValid() && codecOf(v.Type()).fieldless)
	})
}

// Omitted returns "field (type)" for the first values that the last dump left out although they could hold data.
func (d *Dumper) Omitted() []string { return d.omitted }

func (d *Dumper) dump(write func()) (text []byte, err error) {
	*d = Dumper{out: d.out[:0], dir: d.dir, path: path{near: d.path.near[:0]}}
	defer func() {
		switch value := recover().(type) {
		case nil:
		case abort:
			err = value.err
		default:
			panic(value)
		}
	}()
	write()
	d.reserve(0)
	return d.out, nil
}

// reserve ends the dump unless size more bytes fit.
func (d *Dumper) reserve(size int) {
	if len(d.out)+size > limit {
		panic(abort{ErrTooLarge})
	}
}

func (d *Dumper) write(text string) { d.out = append(d.out, text...) }

func (d *Dumper) open(bracket byte) {
	d.out = append(d.out, bracket)
	d.depth++
}

// next ends an element.
func (d *Dumper) next() {
	d.reserve(0)
	d.out = append(d.out, ',')
}

func (d *Dumper) close(bracket byte) {
	if last := len(d.out) - 1; d.out[last] == ',' {
		d.out = d.out[:last]
	}
	d.out = append(d.out, bracket)
	d.depth--
}

// value writes v, which must not have been obtained through an unexported field.
func (d *Dumper) value(v reflect.Value) {
	if !v.IsValid() {
		d.write("null")
		return
	}
	codecOf(v.Type()).encode(d, addressOf(v))
}

// addressOf returns the address of v, or of a copy.
func addressOf(v reflect.Value) unsafe.Pointer {
	if v.CanAddr() {
		return v.Addr().UnsafePointer()
	}
	copied := reflect.New(v.Type())
	copied.Elem().Set(v)
	return copied.UnsafePointer()
}

// dynamic writes the content of an interface. If named is true, a struct gets the additional key "$type".
func (d *Dumper) dynamic(v reflect.Value, named bool) {
	if !v.IsValid() {
		d.write("null")
		return
	}
	c, start := codecOf(v.Type()), len(d.out)
	switch {
	case d.typed:
		d.write(v.Type().String() + "(")
		c.encode(d, addressOf(v))
		d.write(")")
	case c.isError:
		d.errorValue(v)
	default:
		c.encode(d, addressOf(v))
		// A nil pointer or a very deep value is not an object.
		if named && c.structName != "" && d.out[start] == '{' {
			d.addType(c.structName, start)
		}
	}
}

func (d *Dumper) addType(name string, start int) {
	if d.out = d.out[:len(d.out)-1]; len(d.out) > start+1 {
		d.write(",")
	}
	d.write(`"$type":`)
	d.string(name)
	d.write("}")
}

func (d *Dumper) errorValue(v reflect.Value) {
	if !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil() {
		d.write("null")
		return
	}
	d.write(`{"error":`)
	d.string(v.Interface().(error).Error())
	d.write("}")
}

// follow writes what a pointer, slice or map refers to. A shared value is written each time, because a restore need
// not preserve sharing. A reference to an enclosing value becomes {"$cycle": how many references up it is}.
func (d *Dumper) follow(to reference, content encoder, p unsafe.Pointer) {
	if distance := d.path.distance(to); distance > 0 {
		d.write(`{"$cycle":` + strconv.Itoa(distance) + "}")
		return
	}
	d.path.push(to)
	if d.depth < maxDepth || d.canonical {
		content(d, p)
	} else {
		d.quote(func() { content(d, p) })
	}
	d.path.pop(to)
}

// quote turns what write writes into a string.
func (d *Dumper) quote(write func()) {
	start, canonical := len(d.out), d.canonical
	d.canonical = true
	write()
	text := string(d.out[start:])
	d.out, d.canonical = d.out[:start], canonical
	d.string(text)
}
