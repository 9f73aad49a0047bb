// Package mutant is copied into the library. Its functions behave like the original code unless their number is selected.
package mutant

import (
	"fmt"
	"os"
	"strconv"
)

type integer interface{ ~int | ~uint64 }

var (
	// selected is the mutant to run, or 0 for none.
	selected, _ = strconv.Atoi(os.Getenv("MUTANT"))
	// reachedFile, if set, gets the number of each mutant that would have made a difference.
	reachedFile = os.Getenv("REACHED")
	reached     = map[int]bool{}
)

// Is reports whether a mutant is selected. It is called only where that makes a difference.
func Is(number int) bool {
	if reachedFile != "" && !reached[number] {
		reached[number] = true
		file, err := os.OpenFile(reachedFile, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
		if err != nil {
			panic(err)
		}
		defer file.Close()
		fmt.Fprintln(file, number)
	}
	return number == selected
}

func Force(ifTrue, ifFalse int, condition bool) bool {
	if condition {
		return !Is(ifFalse)
	}
	return Is(ifTrue)
}

func Compare[T integer](number int, operator string, a, b T) bool {
	if a == b {
		return (len(operator) == 2) != Is(number)
	}
	return (a < b) == (operator[0] == '<')
}

func Add[T integer](number int, a, b T) T {
	if Is(number) {
		return a
	}
	return a + b
}

func Subtract[T integer](number int, a, b T) T {
	if Is(number) {
		return a
	}
	return a - b
}
