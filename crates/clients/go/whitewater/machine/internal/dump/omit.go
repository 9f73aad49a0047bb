package dump

import (
	"fmt"
	"reflect"
	"strings"
	"unsafe"
)

// omittedTypes belong to a process, and not to the replicated state.
var omittedTypes = set(
	"sync.Mutex", "sync.RWMutex", "sync.Locker", "sync.Cond", "sync.Once", "sync.WaitGroup", "sync.Pool",
	"time.Timer", "time.Ticker", "os.File", "os.Root", "bufio.Reader", "bufio.Writer", "bufio.ReadWriter",
	"encoding/json.Encoder", "encoding/json.Decoder", "encoding/gob.Encoder", "encoding/gob.Decoder",
	"math/rand.Rand", "math/rand/v2.Rand",
	"net.Conn", "net.Listener", "net.TCPConn", "net.TCPListener", "net.UDPConn", "net.UnixConn",
	"net/http.Client", "net/http.Server", "net/http.ServeMux", "net/http.Transport",
	"google.golang.org/grpc.ClientConn", "google.golang.org/grpc.Server",
	"github.com/hashicorp/raft.Raft", "github.com/hashicorp/raft.Config", "github.com/hashicorp/raft.Transport",
	"github.com/hashicorp/raft.NetworkTransport", "github.com/hashicorp/raft.InmemTransport",
	"whitewater/machine.Env",
)

// omittedPackages are for contexts, synchronization, logging and metrics.
var omittedPackages = []string{
	"context", "testing", "log", "expvar", "golang.org/x/sync", "golang.org/x/time/rate", "golang.org/x/exp/slog",
	"github.com/hashicorp/go-hclog", "github.com/sirupsen/logrus", "github.com/rs/zerolog", "go.uber.org/zap",
	"github.com/go-kit/log", "github.com/go-kit/kit/log", "github.com/go-logr", "k8s.io/klog",
	"github.com/prometheus/client_golang", "github.com/armon/go-metrics", "github.com/hashicorp/go-metrics",
	"github.com/rcrowley/go-metrics", "go.opentelemetry.io/otel/metric", "go.opentelemetry.io/otel/trace",
}

// isOmitted is also true for collections of omitted values, such as the channels of waiting requests.
func isOmitted(t reflect.Type) bool {
	// The bound is for a type such as `type tree map[string]tree`.
	for depth := 0; depth < 8; depth++ {
		if isOmittedItself(t) || t.Kind() == reflect.Map && t.Key().Kind() == reflect.Chan {
			return true
		}
		switch t.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
			t = t.Elem()
		default:
			return false
		}
	}
	return false
}

func isOmittedItself(t reflect.Type) bool {
	switch kind := t.Kind(); {
	case kind == reflect.Chan || kind == reflect.Func:
		return true
	case scalarEncoder(kind) != nil:
		return false // A log level may be a replicated setting.
	case kind == reflect.Interface && loggerNames[t.Name()]:
		return true
	}
	return omittedTypes[qualifiedName(t)] || inPackage(t, omittedPackages...)
}

// loggerNames does not match any suffix, because an AuditLogger may hold state.
var loggerNames = set("Logger", "logger", "ILogger")

// maxOmitted is the protocol's limit for the list of omitted values.
const maxOmitted = 10

// dataTypes are the omitted types that could hold data.
var dataTypes = set("os.File", "os.Root", "bufio.Reader", "bufio.Writer", "bufio.ReadWriter", "encoding/json.Encoder",
	"encoding/gob.Encoder", "math/rand.Rand", "math/rand/v2.Rand")

// couldHoldData is for a type for which isOmitted is true.
func couldHoldData(t reflect.Type) bool {
	for !isOmittedItself(t) {
		if t.Kind() == reflect.Map && t.Key().Kind() == reflect.Chan {
			return true
		}
		t = t.Elem()
	}
	switch t.Kind() {
	case reflect.Chan:
		// Channels of empty values are signals or semaphores, and those of times belong to timers.
		return t.Elem().Size() > 0 && t.Elem() != timeType
	case reflect.Func:
		return !inPackage(t, omittedPackages...)
	}
	return dataTypes[qualifiedName(t)]
}

// omissionNoter writes nothing. It adds an omitted value to Dumper.Omitted if the value could hold data.
func omissionNoter(t reflect.Type) encoder {
	if !couldHoldData(t) {
		return func(*Dumper, unsafe.Pointer) {}
	}
	return func(d *Dumper, p unsafe.Pointer) {
		// An unbuffered channel holds nothing. A nil one may get a buffer later.
		if v := reflect.NewAt(t, p).Elem(); t.Kind() != reflect.Chan || v.IsNil() || v.Cap() > 0 {
			d.noteOmitted(t)
		}
	}
}

func (d *Dumper) noteOmitted(t reflect.Type) {
	place := d.field
	if place == "" {
		place = "the state"
	}
	note := place + " (" + t.String() + ")"
	for _, known := range d.omitted {
		if known == note {
			return
		}
	}
	if len(d.omitted) < maxOmitted {
		d.omitted = append(d.omitted, note)
	}
}

// isInternalField is true for padding, and for the bookkeeping of generated code.
func isInternalField(owner reflect.Type, field reflect.StructField) bool {
	// A field named state is protobuf's only in a generated message.
	isMessage := inPackage(owner.Field(0).Type, "google.golang.org/protobuf/internal")
	return field.Name == "_" || strings.HasPrefix(field.Name, "XXX_") ||
		isMessage && (field.Name == "state" || field.Name == "sizeCache")
}

var (
	handleNames = set("DB", "Db", "MemDB", "Tx", "Txn", "Conn", "Stmt", "Env", "Bucket", "BoltStore")
	// databases are parts of package paths.
	databases = []string{"database/sql", "/bolt", "/bbolt", "/raft-boltdb", "/badger", "/pebble", "leveldb", "rocksdb",
		"/go-memdb", "/buntdb", "/nutsdb", "/lmdb", "gorm.io"}
)

// isOpaque is true if reflection cannot reach the data. Omitting it would let a broken machine pass.
func isOpaque(t reflect.Type) bool {
	for _, database := range databases {
		if handleNames[t.Name()] && strings.Contains(t.PkgPath(), database) {
			return true
		}
	}
	return t.Kind() == reflect.UnsafePointer || qualifiedName(t) == "reflect.Value" ||
		strings.HasPrefix(t.Name(), "_Ctype_struct_") && t.Size() == 0
}

func refuse(t reflect.Type) encoder {
	return func(d *Dumper, _ unsafe.Pointer) {
		place := "it"
		if d.field != "" {
			place = "the field " + d.field
		}
		panic(abort{fmt.Errorf("%s holds a handle (%s)", place, t)})
	}
}

func qualifiedName(t reflect.Type) string { return t.PkgPath() + "." + t.Name() }

// inPackage is true if t is declared in one of the packages, or below one.
func inPackage(t reflect.Type, packages ...string) bool {
	for _, path := range packages {
		if strings.HasPrefix(t.PkgPath()+"/", path+"/") {
			return true
		}
	}
	return false
}

func set(names ...string) map[string]bool {
	members := map[string]bool{}
	for _, name := range names {
		members[name] = true
	}
	return members
}
