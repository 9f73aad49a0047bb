package main

import (
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

var (
	//go:embed overlay/runtime.go.txt
	runtimeSource string
	//go:embed overlay/maps.go.txt
	mapsSource string
	//go:embed overlay/os.go.txt
	osSource string
	//go:embed overlay/gob.go.txt
	gobSource string
)

const mapsPackage = "internal/runtime/maps/"

const hasher, simHasher = "typ.Hasher(", "m.simHash(typ, "

// fixHash sets fixed keys, and keeps the hash function that does not depend on the processor's features.
const fixHash = "for i := range hashkey { hashkey[i] = 0x9e3779b97f4a7c15 * uintptr(2*i+1) }; if true { return }"

// patch edits a file of the standard library without changing its line numbers.
type patch struct {
	file string
	// declaration is the start of the declaration to edit, or empty for the whole file.
	declaration string
	// Every occurrence of old becomes new. If old is empty, new is inserted at the start of the body.
	old, new string
}

const skipInSim = "if bubble.sim != nil { return }"

var commonPatches = []patch{
	// Scheduling.
	{"runtime/synctest.go", "type synctestBubble struct", "", "sim *Sim"},
	{"runtime/synctest.go", "func (bubble *synctestBubble) changegstatus(", "", skipInSim},
	{"runtime/synctest.go", "func (bubble *synctestBubble) incActive(", "", skipInSim},
	{"runtime/synctest.go", "func (bubble *synctestBubble) decActive(", "", skipInSim},
	{"runtime/proc.go", "func runqput(", "", "if simEnqueue(gp) { return }"},
	{"runtime/proc.go", "func newproc(", "", "fn = simWrapGo(fn)"},
	{"sync/mutex.go", "", "\npackage sync", "\npackage sync; import (\"runtime\"; \"unsafe\")"},
	{"sync/mutex.go", "func (m *Mutex) Lock(", "", "runtime.SimLock(uintptr(unsafe.Pointer(m)))"},
	{"runtime/proc.go", "func park_m(", "\n\tschedule()", "\n\tsimParked(gp); schedule()"},
	{"runtime/proc.go", "func goexit0(", "gdestroy(gp)", "s := simOf(gp); gdestroy(gp); if s != nil { s.next() }"},
	{"runtime/coro.go", "func coroswitch_m(", "gogo(&gnext.sched)",
		"if s := simOf(gnext); s != nil { s.current.set(gnext) }; gogo(&gnext.sched)"},
	{"runtime/panic.go", "func gopanic(", "preprintpanics(&p)", "simPanic(e); preprintpanics(&p)"},
	{"runtime/select.go", "", "cheaprandn(uint32(norder + 1))", "simRand() % uint64(norder+1)"},
	// The monitor thread would otherwise take the processor away during nearly every read of an event.
	{"runtime/proc.go", "func sysmon(", "usleep(delay)", "usleep(10_000)"},

	// Each step touches other goroutines than the last, so small pages would cause many TLB misses.
	{"runtime/mem.go", "func sysMap(", "sysMapOS(v, n, vmaName)", "sysMapOS(v, n, vmaName); sysHugePageOS(v, n)"},

	// The order of simultaneous timers, and the clock that detects a starving mutex.
	{"runtime/time.go", "", "t.rand = cheaprand()", ""},
	{"runtime/time.go", "func (t *timer) modify(", "", "if t.isFake { t.rand = uint32(simRand()) }"},
	{"runtime/sema.go", "func internal_sync_nanotime(", "return nanotime()", "return time_runtimeNano()"},

	// Random numbers.
	{"math/rand/rand.go", "", "runtime_rand runtime.rand", "runtime_rand runtime.simRand"},
	{"math/rand/rand.go", "func Seed(", "", "if true { return }"},
	// A generator in a global variable is usually seeded with the real time, and would carry its state between runs.
	{"math/rand/rng.go", "", "\npackage rand", "\npackage rand; import sim \"runtime\""},
	{"math/rand/rng.go", "", "type rngSource struct {", "type rngSource struct { global bool;"},
	{"math/rand/rng.go", "func (rng *rngSource) Seed(", "", "rng.global = !sim.InSim()"},
	{"math/rand/rng.go", "func (rng *rngSource) Uint64(", "", "if rng.global && sim.InSim() { return runtime_rand() }"},
	{"math/rand/v2/rand.go", "", "runtime_rand runtime.rand", "runtime_rand runtime.simRand"},
	{"crypto/internal/sysrand/rand.go", "", "\npackage sysrand", "\npackage sysrand; import sim \"runtime\""},
	{"crypto/internal/sysrand/rand.go", "func Read(", "", "if sim.InSim() { sim.SimRead(b); return }"},

	// The runtime's own source is fixed for a whole step, but these need a new number each time.
	{"os/tempfile.go", "", "runtime_rand runtime.rand", "runtime_rand runtime.SimUnique"},
	{"runtime/rand.go", "func legacy_fastrand(", "(rand())", "(SimUnique())"},
	{"runtime/rand.go", "func legacy_fastrandn(", "return randn(n)", "return uint32(SimUnique() >> 32 * uint64(n) >> 32)"},
	{"runtime/rand.go", "func legacy_fastrand64(", "return rand()", "return SimUnique()"},
	{"hash/maphash/maphash.go", "", "\npackage maphash", "\npackage maphash; import sim \"runtime\""},
	{"hash/maphash/maphash.go", "func MakeSeed(", "", "if sim.InSim() { return Seed{s: sim.SimUnique() | 1} }"},

	// A pool would pass objects between nodes and runs, at the whim of the garbage collector.
	{"sync/pool.go", "func (p *Pool) Put(", "", "if runtime.InSim() { return }"},
	{"sync/pool.go", "func (p *Pool) Get(", "",
		"if runtime.InSim() { if p.New == nil { return nil }; return p.New() }"},

	// Finalizers and cleanups.
	{"runtime/mfinal.go", "func SetFinalizer(", "", "if simDropsFinalizer(finalizer) { return }"},
	{"runtime/mcleanup.go", "func AddCleanup[", "", "if simDropsFinalizer(cleanup) { return Cleanup{} }"},
}

// mapPatches make the order of a map depend only on the seed.
func mapPatches() []patch {
	const maps, table = mapsPackage + "map.go", mapsPackage + "table.go"
	const generic, fast64 = mapsPackage + "runtime.go", mapsPackage + "runtime_fast64.go"
	return []patch{
		{mapsPackage + "runtime_alg.go", "func AlgInit(", "", fixHash},
		{"runtime/rand.go", "func rand(", "", "if s := simOf(getg()); s != nil { return s.mapSeed }"},
		{"runtime/rand.go", "func maps_rand(", "", "if !InSim() { return 1 }"},

		// Keys that contain addresses.
		{maps, "", hasher, simHasher},
		{table, "", hasher, simHasher},
		{generic, "", hasher, simHasher},
		{fast64, "", "memHash64Fallback(", "m.simHash64(typ, "},
		{maps, "func (m *Map) PutSlot(", "", "m.simBeforeAssign(typ, key)"},
		{generic, "func runtime_mapassign(", "", "m.simBeforeAssign(typ, key)"},
		{fast64, "func runtime_mapassign_fast64ptr(", "", "m.simBeforeAssignPointer(typ, key)"},
		{table, "type table struct", "", "sim *simIndex"},
		{maps, "func (m *Map) replaceTable(", "", "if nt.index == 0 { nt.sim = m.directoryAt(0).sim }"},
		{table, "func (t *table) split(", "", "if t.simAvoidSplit(typ, m) { return }"},
	}
}

// filePatches report each file change before it happens. They give a state machine its crash points.
func filePatches() []patch {
	const inRoot = `r.Name() + "/" + `
	patches := []patch{
		{"os/file.go", "func OpenFile(", "", "simOpen(name, flag); flag = simSyncFlag(flag)"},
		{"os/file_posix.go", "func (f *File) Sync(", "", "if SimSync != nil { SimSync(); return nil }"},
		// The functions of golang.org/x/sys/unix come here too.
		{"syscall/syscall_linux.go", "func Syscall(", "",
			"if SimSynced != nil && (trap == SYS_FSYNC || trap == SYS_FDATASYNC) { *SimSynced = true; return }"},
		{"os/root.go", "func (r *Root) OpenFile(", "", "simOpen(" + inRoot + "name, flag)"},
	}
	change := func(file, paths string, functions ...string) {
		for _, function := range functions {
			patches = append(patches, patch{file, "func " + function + "(", "", "simChange(" + paths + ")"})
		}
	}
	change("os/file.go", "simName(f)", "(f *File) Write", "(f *File) WriteAt", "(f *File) ReadFrom")
	change("os/file_posix.go", "simName(f)", "(f *File) Truncate")
	change("os/file.go", "name", "Mkdir")
	change("os/file.go", "oldpath, newpath", "Rename")
	change("os/path.go", "path", "RemoveAll")
	for _, file := range []string{"os/file_unix.go", "os/file_windows.go"} {
		change(file, "name", "Truncate", "Remove")
		change(file, "newname", "Link", "Symlink")
	}
	const root = "(r *Root) "
	change("os/root.go", inRoot+"name", root+"Mkdir", root+"MkdirAll", root+"Remove", root+"RemoveAll")
	change("os/root.go", inRoot+"oldname, "+inRoot+"newname", root+"Rename")
	change("os/root.go", inRoot+"newname", root+"Link", root+"Symlink")
	return patches
}

// patchedFiles returns the contents of the changed and added files, by their path below the folder src.
func patchedFiles(src string) (map[string]string, error) {
	patches := append(append(filePatches(), commonPatches...), mapPatches()...)
	patches = append(patches, networkPatches()...)
	files := map[string]string{
		"runtime/sim.go":       runtimeSource,
		mapsPackage + "sim.go": mapsSource,
		"os/sim.go":            osSource,
		"encoding/gob/sim.go":  gobSource,
		"syscall/sim.go":       "package syscall\n\nvar SimSynced *bool\n",
		"net/http/sim.go":      "package http\n\nvar SimMux *ServeMux\n\nvar SimHandle func(string, Handler)\n",
		"net/sim.go":           netSource,
		"net/rpc/sim.go":       rpcSource,
	}
	for _, p := range patches {
		path := filepath.Join(src, p.file)
		if files[p.file] == "" {
			text, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			files[p.file] = string(text)
		}
		text, ok := p.apply(files[p.file])
		if !ok {
			return nil, fmt.Errorf("cannot patch %s: it lacks %q", path, strings.TrimSpace(p.declaration+" "+p.old))
		}
		files[p.file] = text
	}
	return files, nil
}

func (p patch) apply(text string) (string, bool) {
	start, end := 0, len(text)
	if p.declaration != "" {
		if start = strings.Index(text, "\n"+p.declaration); start < 0 {
			return "", false
		}
		body, _, _ := strings.Cut(text[start:], "\n}")
		end = start + len(body)
	}
	edited := strings.Replace(text[start:end], "{\n", "{ "+p.new+"\n", 1)
	if p.old != "" {
		edited = strings.ReplaceAll(text[start:end], p.old, p.new)
	}
	return text[:start] + edited + text[end:], edited != text[start:end]
}
