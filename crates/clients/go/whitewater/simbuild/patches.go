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
)

const mapsPackage = "internal/runtime/maps/"

// release describes how a Go release differs from the latest supported one.
type release struct {
	// mapsSuffix ends the names of some files in mapsPackage.
	mapsSuffix string
	// renames adapts the added files.
	renames *strings.Replacer
}

const supported = "Go 1.25 or 1.26"

var releases = map[string]release{
	"go1.25": {"_swiss.go", strings.NewReplacer(".get()", "", ".set(nil)", " = nil", ".MapType", ".SwissMapType")},
	"go1.26": {".go", strings.NewReplacer()},
}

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
	{"math/rand/v2/rand.go", "", "runtime_rand runtime.rand", "runtime_rand runtime.simRand"},
	{"crypto/internal/sysrand/rand.go", "", "\npackage sysrand", "\npackage sysrand; import sim \"runtime\""},
	{"crypto/internal/sysrand/rand.go", "func Read(", "", "if sim.InSim() { sim.SimRead(b); return }"},

	// A pool would pass objects between nodes and runs, at the whim of the garbage collector.
	{"sync/pool.go", "func (p *Pool) Put(", "", "if runtime.InSim() { return }"},
	{"sync/pool.go", "func (p *Pool) Get(", "",
		"if runtime.InSim() { if p.New == nil { return nil }; return p.New() }"},

	// Map order: fixed keys for a hash function that does not depend on the processor's features.
	{"runtime/alg.go", "func alginit(", "",
		"for i := range hashkey { hashkey[i] = 0x9e3779b97f4a7c15 * uintptr(2*i+1) }; if true { return }"},
	{"runtime/rand.go", "func rand(", "", "if s := simOf(getg()); s != nil { return s.mapSeed }"},
	{"runtime/rand.go", "func maps_rand(", "", "if !InSim() { return 1 }"},
	{mapsPackage + "table.go", "func (t *table) split(", "", "simCheckSplit(t)"},
}

// filePatches report each file change before it happens. They give a state machine its crash points.
func filePatches() []patch {
	const inRoot = `r.Name() + "/" + `
	patches := []patch{
		{"os/file.go", "func OpenFile(", "", "simOpen(name, flag)"},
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
func (r release) patchedFiles(src string) (map[string]string, error) {
	patches := append(filePatches(), commonPatches...)
	for _, file := range []string{"map.go", "table.go", "runtime" + r.mapsSuffix, "runtime_fast64" + r.mapsSuffix} {
		patches = append(patches, patch{mapsPackage + file, "", "typ.Hasher(", "simHash(typ, "})
	}
	files := map[string]string{
		"runtime/sim.go":       r.renames.Replace(runtimeSource),
		mapsPackage + "sim.go": r.renames.Replace(mapsSource),
		"os/sim.go":            osSource,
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
			return nil, fmt.Errorf("%s: cannot find %q; use an unmodified release of %s, or update Whitewater",
				path, strings.TrimSpace(p.declaration+" "+p.old), supported)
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
