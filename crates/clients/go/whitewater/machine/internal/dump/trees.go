package dump

import (
	"reflect"
	"strings"
	"unsafe"
)

// traversal is a method that passes each item, or each key and value, to a function that returns a bool.
type traversal struct {
	// library is part of the package's path. Without it, a machine that merely has such a method would lose its fields.
	library, method string
	// proceed is the result that continues the traversal.
	proceed bool
}

var traversals = []traversal{
	{"btree", "Ascend", true}, // google/btree
	{"btree", "Scan", true},   // tidwall/btree
	{"radix", "Walk", false},  // armon/go-radix, and the nodes of hashicorp/go-immutable-radix
}

// treeEncoder writes a tree by its items, because its shape depends on the order of insertion and deletion. It
// returns nil for other types.
func (c *codec) treeEncoder(t reflect.Type) encoder {
	name, _, _ := strings.Cut(t.Name(), "[")
	if t.Kind() != reflect.Struct || !treeNames[name] {
		return nil
	}
	for _, traversal := range traversals {
		method, found := reflect.PointerTo(t).MethodByName(traversal.method)
		if found && strings.Contains(t.PkgPath(), traversal.library) && takesVisitor(method.Type) {
			return c.itemsEncoder(t, method, traversal.proceed)
		}
	}
	// The other fields of an immutable radix tree are derived from its root.
	if root, found := t.FieldByName("root"); found && strings.Contains(t.PkgPath(), "immutable-radix") {
		c.empty = "{}"
		node := codecOf(root.Type)
		return func(d *Dumper, p unsafe.Pointer) { node.encode(d, unsafe.Add(p, root.Offset)) }
	}
	return nil
}

var treeNames = set("BTree", "BTreeG", "Tree", "Node", "Map", "Set")

func takesVisitor(method reflect.Type) bool {
	if method.NumIn() != 2 || method.In(1).Kind() != reflect.Func {
		return false
	}
	visitor := method.In(1)
	return (visitor.NumIn() == 1 || visitor.NumIn() == 2) && visitor.NumOut() == 1 && visitor.Out(0) == reflect.TypeOf(true)
}

func (c *codec) itemsEncoder(t reflect.Type, method reflect.Method, proceed bool) encoder {
	visitor, results := method.Type.In(1), []reflect.Value{reflect.ValueOf(proceed)}
	traverse := func(p unsafe.Pointer, visit func([]reflect.Value)) {
		method.Func.Call([]reflect.Value{reflect.NewAt(t, p), reflect.MakeFunc(visitor, func(item []reflect.Value) []reflect.Value {
			visit(item)
			return results
		})})
	}
	if visitor.NumIn() == 1 {
		c.empty = "[]"
		return func(d *Dumper, p unsafe.Pointer) {
			d.open('[')
			traverse(p, func(item []reflect.Value) {
				d.value(item[0])
				d.next()
			})
			d.close(']')
		}
	}
	c.empty = "{}"
	object := objectEncoder(visitor.In(0), visitor.In(1))
	return func(d *Dumper, p unsafe.Pointer) {
		object(d, func(yield func(key, value unsafe.Pointer)) {
			traverse(p, func(pair []reflect.Value) { yield(addressOf(pair[0]), addressOf(pair[1])) })
		})
	}
}
