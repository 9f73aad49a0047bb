//go:build whitewater

package goroutines

import "runtime"

func init() {
	newScheduler = func(seed uint64, onPanic func(any)) scheduler { return runtime.NewSim(seed, onPanic) }
}
