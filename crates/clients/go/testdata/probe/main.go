// Tests the patched runtime directly. It prints the trace of each seed, which must be equal in every process.
package main

import (
	"fmt"
	"iter"
	"math/rand"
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

var sources = []struct {
	name string
	run  func(record func(int))
}{
	{"goroutines", repeat(func(i int, record func(int)) { go record(i) })},
	{"timers", repeat(func(i int, record func(int)) { time.AfterFunc(time.Second, func() { record(i) }) })},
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
	{"string keys", mapOrder(func(i int) string { return fmt.Sprint(i) })},
	{"pointer keys", mapOrder(func(i int) *int { return &i })},
	{"nested pointer keys", mapOrder(func(i int) any { return struct{ a, b any }{i, &i} })},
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

func main() {
	runtime.GOMAXPROCS(1)
	for seed := range uint64(20) {
		for _, source := range sources {
			first := trace(seed, source.run)
			expect(first == trace(seed, source.run), source.name+": the same seed gives the same order")
			expect(first != trace(seed+100, source.run), source.name+": another seed gives another order")
			fmt.Println(source.name, first)
		}
		crash(seed)
	}
	expect(runtime.NumGoroutine() == 1, "no goroutine survives")
}
