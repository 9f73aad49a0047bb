package tester

import (
	"fmt"
	"os"
	"time"
)

// The colours that a solution may name. The log has none.
const COLOR_INFO, COLOR_NEUTRAL, COLOR_SUCCESS, COLOR_FAILURE, COLOR_FAULT, COLOR_USER = "", "", "", "", "", ""

// Annotate writes to the log of the current step, as do its variants.
func Annotate(tag, summary, details string) { fmt.Fprintln(os.Stderr, tag, summary, details) }

func AnnotatePointColor(tag, summary, details, _ string)            { Annotate(tag, summary, details) }
func AnnotateInterval(tag string, _ int64, summary, details string) { Annotate(tag, summary, details) }
func AnnotateIntervalColor(tag string, _ int64, summary, details, _ string) {
	Annotate(tag, summary, details)
}
func AnnotateContinuous(tag, summary, details string)         { Annotate(tag, summary, details) }
func AnnotateContinuousColor(tag, summary, details, _ string) { Annotate(tag, summary, details) }
func AnnotateContinuousEnd(tag string)                        { Annotate(tag, "end", "") }
func AnnotateInfo(summary, details string)                    { Annotate("info", summary, details) }
func AnnotateInfoInterval(_ int64, summary, details string)   { Annotate("info", summary, details) }

// GetAnnotateTimestamp returns the start of an interval.
func GetAnnotateTimestamp() int64 { return time.Now().UnixNano() }
