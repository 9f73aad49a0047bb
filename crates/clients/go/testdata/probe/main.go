// Tests the patched runtime directly. It prints the trace of each seed, which must be equal in every process.
package main

import (
	"context"
	"fmt"
	"io"
	"iter"
	"maps"
	"math/rand"
	"os"
	"reflect"
	"runtime"
	"sync"
	"time"
)

var (
	garbage []byte
	shared  = make(chan int)
)

func expect(ok bool, claim string) {
	if !ok {
		panic("expected: " + claim)
	}
}

func mapOrder[K comparable](key func(int) K) func(func(int)) {
	return func(record func(int)) {
		m := map[K]int{}
		for i := range 50 {
			m[key(i)] = i
		}
		for _, i := range m {
			record(i)
		}
	}
}

func repeat(f func(i int, record func(int))) func(func(int)) {
	return func(record func(int)) {
		for i := range 20 {
			f(i, record)
		}
	}
}

type source struct {
	name string
	run  func(record func(int))
}

var sources = []source{
	{"goroutines", repeat(func(i int, record func(int)) { go record(i) })},
	{"timers", repeat(func(i int, record func(int)) { time.AfterFunc(time.Second, func() { record(i) }) })},
	{"global generator", repeat(func(_ int, record func(int)) { record(globalGenerator.Intn(100)) })},
	{"math/rand", repeat(func(_ int, record func(int)) { record(rand.Intn(100)) })},
	{"select", repeat(func(_ int, record func(int)) {
		c := make(chan int, 1)
		select {
		case c <- 0:
		case c <- 1:
		}
		record(<-c)
	})},
	{"coroutines", repeat(func(i int, record func(int)) {
		next, _ := iter.Pull(func(yield func(int) bool) { time.Sleep(time.Second); record(i); yield(i) })
		go next()
	})},
	{"4-byte keys", mapOrder(func(i int) int32 { return int32(i) })},
	{"8-byte keys", mapOrder(func(i int) int { return i })},
	{"string keys", mapOrder(func(i int) string { return fmt.Sprint(i) })},
	{"pointer keys", mapOrder(func(i int) *int { return &i })},
	{"nested pointer keys", mapOrder(func(i int) any { return struct{ a, b any }{i, &i} })},
}

// largeMapOrder also compares the map with a model, through growth, deletion, cloning and reuse.
func largeMapOrder[K comparable](key func(int) K) func(func(int)) {
	const size = 3000
	return func(record func(int)) {
		keys := make([]K, size)
		for i := range keys {
			keys[i] = key(i)
		}
		holds := func(m map[K]int, wanted func(i int) bool) {
			count := 0
			for i, k := range keys {
				value, ok := m[k]
				expect(ok == wanted(i) && (!ok || value == i), "a large map finds exactly its keys")
				if ok {
					count++
				}
			}
			expect(len(m) == count, "a large map has no duplicates")
		}
		m := map[K]int{}
		for range 2 {
			clear(m)
			for i, k := range keys[:size/2] {
				m[k], m[keys[i/2]] = i, i/2
			}
			clone := maps.Clone(m)
			for i, k := range keys {
				delete(m, k)
				if i%3 != 0 {
					reflect.ValueOf(m).SetMapIndex(reflect.ValueOf(k), reflect.ValueOf(i))
				}
				// The collector frees these keys, and their addresses must not matter when they return.
				transient := key(size + i)
				m[transient] = 0
				delete(m, transient)
			}
			holds(m, func(i int) bool { return i%3 != 0 })
			holds(clone, func(i int) bool { return i < size/2 })
		}
		for _, i := range m {
			record(i)
		}
	}
}

var largeSources = []source{
	{"many pointer keys", largeMapOrder(func(i int) *int { return &i })},
	{"many mixed keys", largeMapOrder(func(i int) any { return []any{i, &i, struct{ a, b any }{i, &i}}[i%5%3] })},
	{"child contexts", func(record func(int)) {
		parent, cancel := context.WithCancel(context.Background())
		for i := range 2000 {
			context.AfterFunc(parent, func() { record(i) })
		}
		cancel()
	}},
}

func trace(seed uint64, run func(func(int))) string {
	var order []int
	sim := runtime.NewSim(seed, func(value any) { expect(false, fmt.Sprint("no panic: ", value)) })
	defer sim.Kill()
	sim.Step(0, func() { run(func(i int) { garbage, order = make([]byte, 20_000), append(order, i) }) })
	sim.Step(int64(time.Second), nil)
	return fmt.Sprint(order)
}

func crash(seed uint64) {
	var panicked any
	resumed := false
	sim := runtime.NewSim(seed, func(value any) { panicked = value })
	next := sim.Step(0, func() {
		var held, free sync.Mutex
		var group sync.WaitGroup
		held.Lock()
		free.Lock()
		group.Add(1)
		sleep, receive := func() { time.Sleep(time.Hour) }, func() { <-shared }
		for _, block := range []func(){held.Lock, held.Lock, group.Wait, sync.NewCond(&free).Wait, sleep, receive} {
			go func() {
				defer func() { resumed = true }()
				block()
			}()
		}
		panic("planted")
	})
	sim.Kill()
	runtime.GC()
	expect(next == int64(time.Hour), "Step returns the next timer")
	expect(panicked == "planted", "a panic is reported")
	expect(!resumed, "a crash runs no deferred call")
	select {
	case shared <- 1:
		expect(false, "a killed goroutine leaves its channel")
	default:
	}
}

// finalizers checks that those of a process never run, and that the files it leaves open are still closed.
func finalizers() {
	sim := runtime.NewSim(0, func(value any) { expect(false, fmt.Sprint("no panic: ", value)) })
	var ran chan bool
	var reader *os.File
	sim.Step(0, func() {
		ran = make(chan bool, 2)
		runtime.SetFinalizer(new([64]byte), func(*[64]byte) { ran <- true })
		runtime.AddCleanup(new([64]byte), func(ran chan bool) { ran <- true }, ran)
		runtime.AddCleanup(new([64]byte), func(int) {}, 0).Stop()
		reader, _, _ = os.Pipe()
		runtime.GC()
	})
	outside := make(chan bool)
	runtime.SetFinalizer(new([64]byte), func(*[64]byte) { outside <- true })
	runtime.AddCleanup(new([64]byte), func(outside chan bool) { outside <- true }, outside)
	runtime.GC()
	reader.SetDeadline(time.Now().Add(time.Minute))
	expect(<-outside && <-outside, "finalizers run outside a process")
	_, err := reader.Read(make([]byte, 1))
	expect(err == io.EOF, "a file that a process abandoned is closed")
	expect(len(ran) == 0, "no finalizer of a process runs")
	sim.Kill()
}

func printOrders(seed uint64, sources []source) {
	for _, source := range sources {
		first := trace(seed, source.run)
		expect(first == trace(seed, source.run), source.name+": the same seed gives the same order")
		expect(first != trace(seed+100, source.run), source.name+": another seed gives another order")
		fmt.Println(source.name, first)
	}
}

func main() {
	runtime.GOMAXPROCS(1)
	for seed := range uint64(20) {
		printOrders(seed, sources)
		crash(seed)
	}
	printOrders(0, largeSources)
	expect(runtime.NumGoroutine() == 1, "no goroutine survives")
	finalizers()
}

var globalGenerator = rand.New(rand.NewSource(time.Now().UnixNano()))
