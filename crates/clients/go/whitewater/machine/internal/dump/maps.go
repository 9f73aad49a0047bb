package dump

import (
	"reflect"
	"sort"
	"strconv"
	"unsafe"
)

// iterator calls yield with the address of each key and value.
type iterator func(yield func(key, value unsafe.Pointer))

func (c *codec) mapEncoder(t reflect.Type) encoder {
	c.empty = "{}"
	object := objectEncoder(t.Key(), t.Elem())
	content := func(d *Dumper, p unsafe.Pointer) {
		object(d, func(yield func(key, value unsafe.Pointer)) {
			key, value := reflect.New(t.Key()), reflect.New(t.Elem())
			for entries := reflect.NewAt(t, p).Elem().MapRange(); entries.Next(); {
				key.Elem().SetIterKey(entries)
				value.Elem().SetIterValue(entries)
				yield(key.UnsafePointer(), value.UnsafePointer())
			}
		})
	}
	return func(d *Dumper, p unsafe.Pointer) {
		if m := reflect.NewAt(t, p).Elem(); m.Len() == 0 {
			d.write(c.empty)
		} else {
			d.follow(reference{m.Pointer(), 0, c.id}, content, p)
		}
	}
}

// objectEncoder writes the entries of any kind of map.
func objectEncoder(keyType, valueType reflect.Type) func(*Dumper, iterator) {
	encodeKey, distinct := keyEncoder(keyType)
	values := codecOf(valueType)
	return func(d *Dumper, each iterator) {
		d.open('{')
		start, sorted := len(d.out), d.canonical || !distinct
		var spans []span
		each(func(key, value unsafe.Pointer) {
			from := len(d.out)
			encodeKey(d, key)
			colon := len(d.out)
			d.write(":")
			values.encode(d, value)
			if sorted {
				spans = append(spans, span{from - start, colon - start, len(d.out) - start})
			}
			d.next()
		})
		if len(spans) > 1 {
			d.sortEntries(start, spans)
		}
		d.close('}')
	}
}

// keyEncoder writes a key as a JSON string. distinct is true if different keys always have different texts.
func keyEncoder(t reflect.Type) (encode encoder, distinct bool) {
	c := codecOf(t)
	switch kind := t.Kind(); {
	case kind == reflect.String:
		return scalarEncoder(kind), true
	case kind >= reflect.Bool && kind <= reflect.Uintptr:
		number := scalarEncoder(kind)
		return func(d *Dumper, p unsafe.Pointer) {
			d.write(`"`)
			number(d, p)
			d.write(`"`)
		}, true
	case (kind == reflect.Array || kind == reflect.Slice) && t.Elem().Kind() == reflect.Uint8, t == timeType:
		return func(d *Dumper, p unsafe.Pointer) { c.encode(d, p) }, false
	}
	return func(d *Dumper, p unsafe.Pointer) {
		typed := d.typed
		d.typed = true
		d.quote(func() { c.encode(d, p) })
		d.typed = typed
	}, false
}

// span locates an entry, relative to the start of its object.
type span struct{ from, colon, to int }

// sortEntries numbers keys with equal texts, such as pointers to equal values, in the order of their values.
func (d *Dumper) sortEntries(start int, spans []span) {
	text := string(d.out[start:])
	key := func(s span) string { return text[s.from:s.colon] }
	sort.Slice(spans, func(i, j int) bool { return text[spans[i].from:spans[i].to] < text[spans[j].from:spans[j].to] })
	d.out = d.out[:start]
	count := 0
	for i, s := range spans {
		if count++; i == 0 || key(s) != key(spans[i-1]) {
			count = 1
		}
		d.write(text[s.from : s.colon-1])
		if count > 1 {
			d.write(" #" + strconv.Itoa(count))
		}
		d.write(text[s.colon-1 : s.to])
		d.next()
	}
}
