package machine

import "math"

// valuesPerRun limits the values of each type in one run, so that its commands interact.
const valuesPerRun = 4

// Related values are neighbors, because a run uses pairs of neighbors.
var (
	awkwardTexts = []string{
		"", " ", "a ", "a", "A", "ab", "a/b", "a/", "a:b", "a,b", "a=b", "a b", "a\tb", "a\nb", "a\r\n", "a\x00b", `"`, "'",
		`\`, "%s", "<&>", "a.b", "null", "0", "01", "1", "10", "2", "\u00e9", "e\u0301", "\u65e5\u672c", "\U0001f30a",
	}
	awkwardBytes = []string{
		"", "\x00", "\x00\x00", "a\x00", "a", "a\n", "\r\n", "\x7f", "\x80", "\xff", "\xff\xff\xff\xff", "\xc3(",
	}
	awkwardIntegers = []int64{
		-1, 0, 1, 127, 128, 255, 256, 65_535, 65_536, 1<<31 - 1, 1 << 31, 1 << 32, 1 << 53, 1<<53 + 1,
		math.MaxInt64, math.MinInt64,
	}
	awkwardFloats = []float64{
		math.Copysign(0, -1), 0, 1, 0.1, 0.30000000000000004, -1.0 / 3, 16_777_217, 1e21, math.MaxFloat64, 5e-324,
	}
)

// Text draws an awkward string: empty, or with separators, quotes, control characters or other scripts. In a few runs
// it is large, up to just over 1 MiB.
func (r *Random) Text() string {
	data := r.largeValue()
	if data == nil {
		return pickForRun(r, awkwardTexts)
	}
	for i := range data {
		data[i] = 'a' + data[i]%26
	}
	return string(data)
}

// Bytes is like Text, but the bytes need not be UTF-8.
func (r *Random) Bytes() []byte {
	if data := r.largeValue(); data != nil {
		return data
	}
	return []byte(pickForRun(r, awkwardBytes))
}

// Integer draws an integer at the edge of some type, such as 0, -1, 2^31 or 2^53 + 1.
func (r *Random) Integer() int64 { return pickForRun(r, awkwardIntegers) }

// Float draws a finite number that loses digits or its sign in a careless encoding.
func (r *Random) Float() float64 { return pickForRun(r, awkwardFloats) }

// largeValue makes at most one value of a command large, and not always the first. It returns nil for the others.
func (r *Random) largeValue() []byte {
	if r.valueSize == 0 || r.Intn(3) == 0 {
		return nil
	}
	data := make([]byte, r.valueSize)
	r.valueSize = 0
	_, _ = r.Read(data)
	return data
}

func pickForRun[V any](r *Random, values []V) V {
	slot, count := uint64(r.Intn(valuesPerRun)), uint64(len(values))
	return values[(mix(mix(r.runSeed)+slot/2)%count+slot%2)%count]
}
