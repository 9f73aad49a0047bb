package whitewater

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

func TestChunksAreReassembled(t *testing.T) {
	old, latest := SplitSnapshot(Snapshot{4, 1, "a"}, []byte("abcdefg"), 3), SplitSnapshot(Snapshot{9, 1, "b"}, nil, 2)
	crash := Chunk{}
	for name, test := range map[string]struct {
		chunks []Chunk
		// want has the chunk numbers that each call stores, and then its results.
		want string
	}{
		"in order":       {old, "1>2 2>3 3>0abcdefg"},
		"reversed":       {[]Chunk{old[2], old[1], old[0]}, ">1 >1 123>0abcdefg"},
		"duplicates":     {[]Chunk{old[0], old[1], old[0], old[2], old[2]}, "1>2 2>3 >3 3>0abcdefg >1"},
		"newer snapshot": {[]Chunk{old[0], latest[1], old[1], latest[0]}, "1>2 >1 >1 12>0"},
		"older snapshot": {[]Chunk{latest[0], old[0], old[1], old[2]}, "1>2 1>2 2>3 3>0abcdefg"},
		"crash":          {[]Chunk{old[0], old[1], crash, old[2]}, "1>2 2>3 >1"},
	} {
		s, got := newSession(Config{}), []string{}
		for _, chunk := range test.chunks {
			if chunk.Count == 0 {
				s.send(firstStart)
				continue
			}
			var stored, results string
			response := s.step(func(do *Effects) {
				missing, data := do.AddChunk(chunk)
				results = fmt.Sprintf(">%d%s", missing, data)
			})
			for _, match := range regexp.MustCompile(`"number":(\d)`).FindAllStringSubmatch(response, -1) {
				stored += match[1]
			}
			got = append(got, stored+results)
		}
		expect(t, name+": "+strings.Join(got, " "), name+": "+test.want)
	}
}

func TestInvalidChunksAreExplained(t *testing.T) {
	s := newSession(Config{})
	expectPanic(t, s.step(func(do *Effects) { do.AddChunk(Chunk{Count: 2}) }), "chunk 0 of 2")
	expectPanic(t, s.step(func(*Effects) { SplitSnapshot(Snapshot{}, nil, 0) }), "at least 1")
}
