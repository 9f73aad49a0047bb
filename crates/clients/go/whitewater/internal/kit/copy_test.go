package kit

import (
	"reflect"
	"testing"
)

// lossy has an encoding that omits its term.
type lossy struct{ Term, Value byte }

func (l lossy) MarshalBinary() ([]byte, error) { return []byte{l.Value}, nil }

func (l *lossy) UnmarshalBinary(data []byte) error {
	l.Value = data[0]
	return nil
}

func TestCloneEqualsTransfer(t *testing.T) {
	type entry struct{ Command any }
	type args struct {
		Entries  []entry
		Pointers []*entry
		Data     []byte
	}
	type private struct{ Term, index int }
	for _, value := range []any{
		&args{Entries: []entry{{"a"}, {nil}}, Data: []byte("b")},
		args{Entries: []entry{{1}}, Data: []byte{}},
		args{Entries: []entry{}, Pointers: []*entry{{"a"}}},
		&private{1, 2},
		7,
		struct{ Entries []lossy }{[]lossy{{1, 2}}},
		struct{ Last lossy }{lossy{1, 2}},
		&lossy{1, 2},
	} {
		want := reflect.New(reflect.TypeOf(value))
		codec{}.transfer(value, want.Interface())
		if got := (codec{}).clone(value, reflect.TypeOf(value)).Interface(); !reflect.DeepEqual(got, want.Elem().Interface()) {
			t.Errorf("got %#v, want %#v", got, want.Elem())
		}
	}
}

func TestCloneSharesNoEntries(t *testing.T) {
	type args struct{ Entries []entry }
	original := &args{[]entry{{Term: 1}}}
	copied := codec{}.clone(original, reflect.TypeOf(original)).Interface().(*args)
	if original.Entries[0].Term = 2; copied.Entries[0].Term != 1 {
		t.Errorf("the copy changed to %+v", copied)
	}
}
