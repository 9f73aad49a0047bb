// The script ../test adds this file to a copy of package dump, whose module has no dependencies.

package dump

import (
	"fmt"
	"testing"

	"github.com/google/btree"
	"github.com/hashicorp/go-hclog"
	iradix "github.com/hashicorp/go-immutable-radix"
	"github.com/hashicorp/raft"
	bolt "go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
)

func TestLibraries(t *testing.T) {
	ordered := btree.New(2)
	for _, item := range []btree.Int{5, 3, 1, 4, 2, 6} {
		ordered.ReplaceOrInsert(item)
	}
	radix := iradix.New()
	for i, key := range []string{"ab", "a", "b"} {
		radix, _, _ = radix.Insert([]byte(key), i)
	}
	message := &durationpb.Duration{Seconds: 3}
	proto.Size(message)
	for _, test := range []struct {
		value any
		want  string
	}{
		{ordered, `[1,2,3,4,5,6] <nil>`},
		{radix, `{"a":1,"ab":0,"b":2} <nil>`},
		{message, `{"Seconds":3,"Nanos":0,"unknownFields":""} <nil>`},
		{struct {
			raft   *raft.Raft
			logger hclog.Logger
			tree   *btree.BTree
		}{}, `{"tree":[]} <nil>`},
		{struct{ db *bolt.DB }{&bolt.DB{}}, ` the field db holds a handle (bbolt.DB)`},
	} {
		if text, err := New("").State(test.value); fmt.Sprint(string(text), " ", err) != test.want {
			t.Errorf("got %s %v, want %s", text, err, test.want)
		}
	}
}
