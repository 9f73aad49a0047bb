// Package mutant is copied into the library. Its functions behave like the original code unless their number is selected.
package mutant

import (
	"os"
	"strconv"
)

type integer interface{ ~int | ~uint64 }

// Number is the selected mutant, or 0 for none.
var Number, _ = strconv.Atoi(os.Getenv("MUTANT"))

func Force(ifTrue, ifFalse int, condition bool) bool {
	return Number == ifTrue || Number != ifFalse && condition
}

func Compare[T integer](number int, operator string, a, b T) bool {
	if a == b {
		return (len(operator) == 2) != (Number == number)
	}
	return (a < b) == (operator[0] == '<')
}

func Add[T integer](number int, a, b T) T {
	if Number == number {
		return a
	}
	return a + b
}

func Subtract[T integer](number int, a, b T) T {
	if Number == number {
		return a
	}
	return a - b
}
