package dump

import (
	"bytes"
	"container/list"
	"fmt"
	"hash"
	"math/big"
	"net"
	"reflect"
	"strings"
	"sync"
	"time"
	"unsafe"
)

var (
	timeType = reflect.TypeOf(time.Time{})
	anyType  = reflect.TypeOf((*any)(nil)).Elem()
	hashType = reflect.TypeOf((*hash.Hash)(nil)).Elem()
)

// standardEncoder writes the types of the standard library whose fields differ for equal contents. It returns nil
// for other types.
func (c *codec) standardEncoder(t reflect.Type) encoder {
	switch name := qualifiedName(t); {
	case t.Kind() == reflect.Struct && t.ConvertibleTo(timeType):
		return textEncoder(func(t *time.Time) string { return t.UTC().Format(time.RFC3339Nano) })
	case name == "math/big.Int":
		return textEncoder((*big.Int).String)
	case name == "math/big.Rat":
		return textEncoder((*big.Rat).String)
	case name == "math/big.Float":
		return textEncoder(func(x *big.Float) string { return x.Text('g', -1) })
	case name == "net.IP":
		return textEncoder((*net.IP).String)
	case stringers[name]:
		return func(d *Dumper, p unsafe.Pointer) { d.string(reflect.NewAt(t, p).Interface().(fmt.Stringer).String()) }
	case t.PkgPath() == "sync/atomic":
		return atomicEncoder(t)
	case isHash(t):
		return func(d *Dumper, p unsafe.Pointer) {
			d.string(fmt.Sprintf("%x", reflect.NewAt(t, p).Interface().(hash.Hash).Sum(nil)))
		}
	}
	return c.containerEncoder(t)
}

var stringers = set("net/netip.Addr", "net/netip.AddrPort", "net/netip.Prefix", "reflect.rtype", "regexp.Regexp",
	"time.Location")

func (c *codec) containerEncoder(t reflect.Type) encoder {
	switch qualifiedName(t) {
	case "bytes.Buffer":
		c.empty = `""`
		return func(d *Dumper, p unsafe.Pointer) { d.bytes((*bytes.Buffer)(p).Bytes()) }
	case "strings.Builder":
		c.empty = `""`
		return textEncoder((*strings.Builder).String)
	case "container/list.List":
		c.empty = "[]"
		return encodeList
	case "container/list.Element":
		return func(d *Dumper, p unsafe.Pointer) { d.dynamic(reflect.ValueOf((*list.Element)(p).Value), true) }
	case "sync.Map":
		c.empty = "{}"
		return syncMapEncoder()
	}
	return nil
}

func textEncoder[T any](text func(*T) string) encoder {
	return func(d *Dumper, p unsafe.Pointer) { d.string(text((*T)(p))) }
}

// isHash is true for a running checksum, whose block buffer keeps stale bytes.
func isHash(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && inPackage(t, "crypto", "hash", "golang.org/x/crypto", "github.com/cespare/xxhash") &&
		reflect.PointerTo(t).Implements(hashType)
}

// atomicEncoder writes the field v, which every type of sync/atomic has.
func atomicEncoder(t reflect.Type) encoder {
	if t.Kind() != reflect.Struct {
		return nil
	}
	v, found := t.FieldByName("v")
	switch {
	case !found:
		return nil
	case t.Name() == "Bool":
		return func(d *Dumper, p unsafe.Pointer) { d.write(fmt.Sprint(*(*uint32)(unsafe.Add(p, v.Offset)) != 0)) }
	case v.Type.Kind() == reflect.UnsafePointer && t.Field(0).Type.Kind() == reflect.Array:
		v.Type = t.Field(0).Type.Elem() // Pointer[T] starts with the field `_ [0]*T`.
	}
	content := codecOf(v.Type)
	return func(d *Dumper, p unsafe.Pointer) { content.encode(d, unsafe.Add(p, v.Offset)) }
}

func encodeList(d *Dumper, p unsafe.Pointer) {
	d.open('[')
	for element := (*list.List)(p).Front(); element != nil; element = element.Next() {
		d.dynamic(reflect.ValueOf(element.Value), true)
		d.next()
	}
	d.close(']')
}

func syncMapEncoder() encoder {
	object := objectEncoder(anyType, anyType)
	return func(d *Dumper, p unsafe.Pointer) {
		object(d, func(yield func(key, value unsafe.Pointer)) {
			(*sync.Map)(p).Range(func(key, value any) bool {
				yield(unsafe.Pointer(&key), unsafe.Pointer(&value))
				return true
			})
		})
	}
}
