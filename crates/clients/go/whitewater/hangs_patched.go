//go:build whitewater

package whitewater

import "runtime"

func init() { simulatedGoroutine = runtime.SimCurrent }
