package whitewater

import (
	"bytes"
	"io"
	"math"
	"os"
	"reflect"
	"strconv"
	"strings"
	"testing"
)

func TestFrequentEventsAreReadLikeAnyOther(t *testing.T) {
	for _, fields := range []string{
		`"message":{@,"from":3,"message":{"a":["}}",2]}}`, `"message":{@,"from":3,"message":17}`,
		`"timer":{@,"timer":"election"}`, `"timer":{@,"timer":"interval"}`, `"timer":{@,"timer":255}`,
		`"request":{@,"command":"c1#5","read_only":true}`, `"request":{@,"command":"c1#5","read_only":false}`,
		`"durable":{@,"token":18446744073709551615}`,
	} {
		for _, slot := range []string{``, `"slot":31,"more":true ,`, `"slot":0,"more":true,`, `"slot":3,"more":false,`} {
			text := "{" + strings.Replace(fields, "@", slot+`"node":2,"now":2835356468`, 1) + "}"
			fast, general, extended := event{slot: 9, more: true}, event{}, event{}
			isRead := (&reader{line: []byte(text)}).frequentEvent(&fast)
			(&reader{line: []byte(" " + text)}).event(&general)
			(&reader{line: []byte(text[:len(text)-2] + `,"later":[1]}}`)}).event(&extended)
			if !isRead || !reflect.DeepEqual(fast, general) || !reflect.DeepEqual(extended, general) {
				t.Errorf("%s\nfast     %+v\nextended %+v\ngeneral  %+v", text, fast, extended, general)
			}
		}
	}
}

func TestNumbersSurviveTheRoundTrip(t *testing.T) {
	for power := uint64(1); power < math.MaxUint64/10; power *= 10 {
		for _, number := range []uint64{power - 1, power, power*10 - 1, math.MaxUint64 / power} {
			var text line
			text.value(number)
			expect(t, string(text), strconv.FormatUint(number, 10))
			if got := (&reader{line: text}).number(); got != number {
				t.Errorf("%d was read as %d", number, got)
			}
		}
	}
}

func TestPipeCarriesMoreThanItsCapacity(t *testing.T) {
	// These ends do not block, so writes are partial. The reader must also let the writer's goroutine run.
	input, output, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer input.Close()
	from, to, sent := openPipe(input), openPipe(output), bytes.Repeat([]byte("0123456"), 100_000)
	go func() {
		defer output.Close()
		if count, err := to.Write(sent); count != len(sent) || err != nil {
			t.Errorf("wrote %d bytes: %v", count, err)
		}
	}()
	if got, err := io.ReadAll(from); !bytes.Equal(got, sent) || err != nil {
		t.Errorf("read %d bytes: %v", len(got), err)
	}
}
