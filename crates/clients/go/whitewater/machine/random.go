package machine

import (
	"encoding/json"
	"fmt"
	"math/rand"
)

// Random is the seeded source for one command.
type Random struct {
	*rand.Rand
	// Client and Serial identify the request, for machines that deduplicate.
	Client, Serial int
	// Upgrading is the version gate. It is true while some node still runs the old build: draw only commands that your
	// service logs at such a time.
	Upgrading bool

	runSeed uint64
	// valueSize is that of the next Text or Bytes, if the run asks for a large value.
	valueSize int
}

func newRandom(seed, runSeed uint64, client, serial int) *Random {
	return &Random{Rand: rand.New(&splitMix{seed}), Client: client, Serial: serial, runSeed: runSeed}
}

// Pick is the function Pick for strings.
func (r *Random) Pick(choices ...string) string { return Pick(r, choices...) }

// Pick returns one of the choices. In about half of the runs they are equally likely. Each other run favors its own
// subset, and so reaches states that an even mix rarely does, such as a full or an empty queue (swarm testing).
func Pick[C any](r *Random, choices ...C) C {
	if len(choices) == 0 {
		panic("Pick has no choices; check for an empty collection first")
	}
	if mix(r.runSeed)&1 == 0 {
		return choices[r.Intn(len(choices))]
	}
	total := 0
	for i := range choices {
		total += r.weight(identify(choices, i))
	}
	for i, rest := 0, r.Intn(total); ; i++ {
		if rest -= r.weight(identify(choices, i)); rest < 0 {
			return choices[i]
		}
	}
}

// weight is fixed for a run, and never 0.
func (r *Random) weight(choice uint64) int {
	return [...]int{1, 4, 16, 16}[mix(mix(r.runSeed)^choice)%4]
}

// identify lets a string keep its weight in any list. Other values may contain addresses, so their position counts.
func identify[C any](choices []C, i int) uint64 {
	text, ok := any(&choices[i]).(*string)
	if !ok {
		return uint64(len(choices))<<32 | uint64(i)
	}
	var hash uint64
	for _, b := range []byte(*text) {
		hash = mix(hash ^ uint64(b))
	}
	return hash
}

// JSON encodes a command with encoding/json, and panics if that fails.
func JSON(command any) []byte {
	data, err := json.Marshal(command)
	if err != nil {
		panic(fmt.Errorf("cannot encode the command: %w", err))
	}
	return data
}

// splitMix is SplitMix64. Seeding the standard source would take longer than the rest of a call.
type splitMix struct{ state uint64 }

const splitMixStep = 0x9e3779b97f4a7c15

func (s *splitMix) Seed(seed int64) { s.state = uint64(seed) }
func (s *splitMix) Int63() int64    { return int64(s.Uint64() >> 1) }

func (s *splitMix) Uint64() uint64 {
	value := mix(s.state)
	s.state += splitMixStep
	return value
}

func mix(z uint64) uint64 {
	z += splitMixStep
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}
