package dump

import (
	"bytes"
	"container/list"
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"math"
	"math/big"
	"math/rand"
	"net"
	"os"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"unsafe"
)

type node struct {
	value       int
	left, right *node
}

type (
	accepted    struct{}
	rejected    struct{}
	auditLogger struct{ lines []string }
	tree        map[string]tree
	stamp       time.Time
	response    struct {
		error
		value int
	}
)

// parse fails for invalid JSON, and keeps large numbers exact.
func parse(t *testing.T, text []byte) (value any) {
	t.Helper()
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil || !json.Valid(text) {
		t.Fatalf("invalid JSON: %v: %.200s", err, text)
	}
	return value
}

func state(t *testing.T, value any) any {
	t.Helper()
	text, err := New("/data/n1").State(value)
	if err != nil {
		t.Fatal(err)
	}
	return parse(t, text)
}

func TestStates(t *testing.T) {
	cycle, shared := &node{value: 1}, &node{value: 2}
	cycle.left = &node{right: cycle}
	self := map[string]any{}
	self["self"] = self
	var standard struct {
		m       sync.Map
		count   atomic.Int64
		flag    atomic.Bool
		value   atomic.Value
		pointer atomic.Pointer[int]
		list    list.List
		element *list.Element
		buffer  bytes.Buffer
		builder strings.Builder
		absent  *list.List
	}
	standard.m.Store("k", 1)
	standard.count.Store(-2)
	standard.flag.Store(true)
	standard.value.Store("v")
	standard.pointer.Store(&shared.value)
	standard.element = standard.list.PushBack(3)
	standard.buffer.WriteString("read, unread")
	standard.buffer.Next(6)
	standard.builder.WriteString("built")
	noon := time.Date(2025, 1, 1, 13, 0, 0, 5, time.FixedZone("", 3600))
	leaf := `{"value":2,"left":null,"right":null}`

	for _, test := range []struct {
		value any
		want  string
	}{
		{nil, `null`},
		{[]any{uint64(math.MaxUint64), int8(-1), float32(0.1), 1e6, 1e300}, `[18446744073709551615,-1,0.1,1000000,1e+300]`},
		{[]float64{math.NaN(), math.Inf(-1), math.Copysign(0, -1)}, `["NaN","-Inf",0]`},
		{[]any{[]int(nil), map[int]int(nil), []byte(nil), tree{"a": nil}}, `[[],{},"",{"a":{}}]`},
		{[]any{[]byte("a\"\n\xffé"), [2]byte{'o', 'k'}, `\xff`}, `["a\"\n\\xffé","ok","\\x5cxff"]`},
		{"open /data/n1/db", `"open $DIR/db"`},
		{[]any{noon, stamp(noon)}, `["2025-01-01T12:00:00.000000005Z","2025-01-01T12:00:00.000000005Z"]`},
		{[]any{big.NewInt(-7), *big.NewRat(2, 4), net.IPv4(10, 0, 0, 1)}, `["-7","1/2","10.0.0.1"]`},
		{&standard, `{"m":{"string(\"k\")":1},"count":-2,"flag":true,"value":"v","pointer":2,"list":[3],"element":3,
			"buffer":"unread","builder":"built","absent":[]}`},
		{cycle, `{"value":1,"left":{"value":0,"left":null,"right":{"$cycle":2}},"right":null}`},
		{self, `{"self":{"$cycle":1}}`},
		{[]*node{shared, shared}, "[" + leaf + "," + leaf + "]"},
		{[]any{accepted{}, &auditLogger{}}, `[{"$type":"accepted"},{"$type":"auditLogger","lines":[]}]`},
		{map[[2]int]bool{{1, 2}: true}, `{"[1,2]":true}`},
		{map[any]int{1: 1, "1": 2, int64(1): 3}, `{"int(1)":1,"string(\"1\")":2,"int64(1)":3}`},
		{map[*int]string{new(int): "b", new(int): "a"}, `{"0":"a","0 #2":"b"}`},
		{map[float64]int{math.NaN(): 1, math.NaN(): 1}, `{"\"NaN\"":1,"\"NaN\" #2":1}`},
		{struct {
			sync.Mutex
			state, sizeCache, XXX_sizecache, _ int
			waiting                            map[int]chan int
			hooks                              []func()
			logger                             *log.Logger
			file                               *os.File
			ctx                                context.Context
			timer                              *time.Timer
			random                             *rand.Rand
			t                                  *testing.T
			unopened                           *sql.DB
		}{}, `{"state":0,"sizeCache":0,"unopened":null}`},
	} {
		if got := state(t, test.value); !reflect.DeepEqual(got, parse(t, []byte(test.want))) {
			t.Errorf("got %v, want %s", got, test.want)
		}
	}
}

func TestResults(t *testing.T) {
	failed := errors.New("no")
	for _, test := range []struct {
		value any
		want  string
	}{
		{fmt.Errorf("put: %w", failed), `{"error":"put: no"}`},
		{(*os.PathError)(nil), `null`},
		{struct{ Err error }{}, `{"Err":null}`},
		{&response{failed, 1}, `{"error":{"error":"no"},"value":1}`},
		{response{nil, 1}, `{"error":null,"value":1}`},
		{rejected{}, `{"$type":"rejected"}`},
	} {
		if got, err := New("").Result(test.value); string(got) != test.want || err != nil {
			t.Errorf("got %s, %v; want %s", got, err, test.want)
		}
	}
}

func TestDifferentStringsStayDifferent(t *testing.T) {
	texts := []string{""}
	for i := 0; len(texts[i]) < 5; i++ {
		for _, b := range []string{`\`, "x", "f", "\xff", "\xc3", "\xa9"} {
			texts = append(texts, texts[i]+b)
		}
	}
	seen := map[any]string{}
	for _, text := range texts {
		dumped := state(t, text)
		if other, found := seen[dumped]; found {
			t.Fatalf("%q and %q are both %q", text, other, dumped)
		}
		seen[dumped] = text
	}
}

func TestChecksumIgnoresItsBuffer(t *testing.T) {
	whole, pieces, data := sha256.New(), sha256.New(), bytes.Repeat([]byte("x"), 65)
	whole.Write(data)
	pieces.Write(data[:60])
	pieces.Write(data[60:])
	if a, b := state(t, whole), state(t, pieces); a != b {
		t.Errorf("%v != %v", a, b)
	}
}

func TestDeepValuesAreFlatAndCanonical(t *testing.T) {
	chain := func(last int) any {
		var value any = map[int]int{1: 1, 2: 2, 3: 3, 4: 4, 5: last}
		for i := 0; i < 1000; i++ {
			value = []any{value}
		}
		return state(t, value)
	}
	first := chain(5)
	if !reflect.DeepEqual(first, chain(5)) || reflect.DeepEqual(first, chain(6)) {
		t.Error("the dump of a deep value does not follow its content")
	}
	depth := 0
	for array, ok := first.([]any); ok; array, ok = array[0].([]any) {
		depth++
	}
	if depth != maxDepth {
		t.Errorf("depth %d, want %d", depth, maxDepth)
	}
}

func TestLongCycle(t *testing.T) {
	ring := make([]node, 40)
	for i := range ring {
		ring[i].left = &ring[(i+1)%len(ring)]
	}
	ring[39].right = &ring[30]
	if text, _ := New("").State(&ring[0]); !bytes.Contains(text, []byte(`"left":{"$cycle":40},"right":{"$cycle":10}`)) {
		t.Errorf("got %s", text)
	}
}

func TestErrors(t *testing.T) {
	type store struct{ db *sql.DB }
	exponential := &node{}
	for i := 0; i < 60; i++ {
		exponential = &node{left: exponential, right: exponential}
	}
	d := New("")
	for _, test := range []struct {
		value any
		want  string
	}{
		{exponential, "it exceeds 4 MiB"},
		{make([]byte, limit), "it exceeds 4 MiB"},
		{store{&sql.DB{}}, "the field store.db holds a handle (sql.DB)"},
		{unsafe.Pointer(d), "it holds a handle (unsafe.Pointer)"},
		{exponential.value, "<nil>"},
	} {
		if _, err := d.State(test.value); fmt.Sprint(err) != test.want {
			t.Errorf("got %v, want %s", err, test.want)
		}
	}
}

func BenchmarkState(b *testing.B) {
	for _, size := range []int{100, 1000, 10000} {
		nodes, d := map[string]*node{}, New("")
		for i := 0; i < size; i++ {
			nodes[fmt.Sprint("key", i)] = &node{value: i}
		}
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			for i := 0; i < b.N; i++ {
				d.State(nodes)
			}
		})
	}
}
