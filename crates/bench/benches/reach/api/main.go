// Command api lists a library's exported functions, and the exported methods and fields of some of its types. Each line
// says whether the package in the current folder refers to one:
//
//	api LIBRARY TYPE...
package main

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"log"
	"os"
	"os/exec"
	"strings"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func goList(arguments ...string) []string {
	command := exec.Command("go", append([]string{"list"}, arguments...)...)
	command.Stderr = os.Stderr
	return strings.Split(strings.TrimSpace(string(must(command.Output()))), "\n")
}

// check returns the library, and every object that the package in the current folder refers to.
func check(library string) (*types.Package, map[types.Object]bool) {
	exports := map[string]string{}
	for _, line := range goList("-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}") {
		path, file, _ := strings.Cut(line, " ")
		exports[path] = file
	}
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range goList("-f", `{{join .GoFiles "\n"}}`) {
		files = append(files, must(parser.ParseFile(positions, name, nil, 0)))
	}
	config := types.Config{
		Importer: importer.ForCompiler(positions, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }),
	}
	info := types.Info{Uses: map[*ast.Ident]types.Object{}}
	must(config.Check("main", positions, files, &info))
	used := map[types.Object]bool{}
	for _, object := range info.Uses {
		used[object] = true
	}
	return must(config.Importer.Import(library)), used
}

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: api LIBRARY TYPE...")
	}
	library, used := check(os.Args[1])
	list := func(prefix string, object types.Object) {
		if object.Exported() {
			fmt.Println(prefix+object.Name(), used[object])
		}
	}
	for _, name := range library.Scope().Names() {
		if function, ok := library.Scope().Lookup(name).(*types.Func); ok {
			list("", function)
		}
	}
	for _, name := range os.Args[2:] {
		object := library.Scope().Lookup(name)
		if object == nil {
			log.Fatalf("%s has no type %s", library.Path(), name)
		}
		named := object.Type().(*types.Named)
		for method := range named.Methods() {
			list(name+".", method)
		}
		if fields, ok := named.Underlying().(*types.Struct); ok {
			for field := range fields.Fields() {
				list(name+".", field)
			}
		}
	}
}
