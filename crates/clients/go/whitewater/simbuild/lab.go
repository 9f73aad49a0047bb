package main

// This file builds a test that uses whitewater/lab. It connects the course's own packages to the simulator, so the
// solution compiles in its module, whatever the year and the module's name.

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var (
	// labrpcImport captures the import path of the course's folder src.
	labrpcImport = regexp.MustCompile(`(?m)^\s*(?:import\s+)?(?:\w+\s+)?"(?:(\S*)/)?labrpc"`)
	// localImport matches an import of the years without modules.
	localImport = regexp.MustCompile(`(?m)^(\s*(?:import\s+)?(?:[\w.]+\s+)?")(?:\.\./([\w/-]+")|(lab(?:rpc|gob)"))`)
)

// addLabTest is addTestFile for the lab. folder is temporary.
func addLabTest(folder string) (files map[string]string, arguments []string, err error) {
	os.Setenv("GO111MODULE", "on")
	course, err := moduleFiles()
	if err != nil {
		return nil, nil, err
	}
	replaceTester(course)
	overlay, err := writeOverlay(course, folder)
	if err != nil {
		return nil, nil, err
	}
	var tested testedPackage
	text, err := goList("-overlay", overlay, "-json", ".")
	if err == nil {
		err = json.Unmarshal(text, &tested)
	}
	if err == nil {
		err = hookCourse(course, overlay, tested.relocate(labImport))
	}
	if err == nil {
		files, err = tested.overlayFiles()
	}
	if err != nil {
		return nil, nil, err
	}
	for path, text := range course {
		files[path] = text
	}
	return files, tested.compilerFlags(), nil
}

// moduleFiles makes a module of the parent folder, unless the course is one already.
func moduleFiles() (map[string]string, error) {
	files := map[string]string{}
	tools, err := findToolchain("")
	if err != nil {
		return nil, err
	}
	name := coursePath()
	if name == "" || name == ".." {
		name = "course"
	} else if tools.GOMOD != os.DevNull {
		return files, nil
	}
	root, err := filepath.Abs("..")
	if err != nil {
		return nil, err
	}
	files[filepath.Join(root, "go.mod")] = fmt.Sprintf("module %s\n\ngo 1.%d\n", name, clientLanguage)
	paths, _ := filepath.Glob("../*/*.go")
	for _, path := range paths {
		// The build reports a file that it needs and cannot read.
		if text, _ := os.ReadFile(path); localImport.Match(text) && !strings.HasSuffix(path, "_test.go") {
			files[filepath.Join(root, path[len("../"):])] = localImport.ReplaceAllString(string(text), "${1}"+name+"/$2$3")
		}
	}
	return files, nil
}

//go:embed overlay/tester.go.txt
var testerSource string

// replaceTester omits the tester of 2025 and later, which has dependencies and global state.
func replaceTester(files map[string]string) {
	if _, err := os.Stat("../tester1/persister.go"); err != nil {
		return
	}
	paths, _ := filepath.Glob("../tester1/*.go")
	for _, path := range append(paths, "test.go", "server.go", "proxy.go") {
		if filepath.Base(path) != "persister.go" {
			files[filepath.ToSlash(path)] = omitted
		}
	}
	files["../tester1/annotation.go"] = testerSource
}

// coursePath returns what precedes labrpc in the solution's import of it.
func coursePath() string {
	paths, _ := filepath.Glob("*.go")
	for _, path := range paths {
		text, _ := os.ReadFile(path)
		if match := labrpcImport.FindSubmatch(text); match != nil {
			return string(match[1])
		}
	}
	return ""
}

// hookCourse adds the hooked files of this package and of its dependencies to files.
func hookCourse(files map[string]string, overlay, hooks string) error {
	const format = `{{if not .Standard}}{{range .GoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}{{end}}`
	list, err := goList("-overlay", overlay, "-deps", "-f", format, ".")
	if err != nil {
		return err
	}
	var all string
	for _, path := range strings.FieldsFunc(filepath.FromSlash(string(list)), func(r rune) bool { return r == '\n' }) {
		source, ok := files[path]
		if !ok {
			text, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			source = string(text)
		}
		if hooked := insertHooks(source, hooks); hooked != source {
			files[path] = hooked
			all += hooked
		}
	}
	if !strings.Contains(all, "whitewaterlab.Call(") || !strings.Contains(all, "whitewaterlab.Saved(") {
		return errors.New("cannot find the course's labrpc and Persister in this package or its imports; " +
			"check that the package compiles, and that the test is beside the function Make")
	}
	return nil
}

// insertHooks keeps the line numbers. It leaves syntax errors for the compiler to report.
func insertHooks(source, hooks string) string {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, "", source, parser.SkipObjectResolution)
	if err != nil {
		return source
	}
	hooked := source
	insert := func(at token.Pos, text string) {
		offset := positions.Position(at).Offset
		hooked = hooked[:offset] + text + hooked[offset:]
	}
	for i := len(file.Decls) - 1; i >= 0; i-- {
		if function, ok := file.Decls[i].(*ast.FuncDecl); ok && function.Body != nil {
			insert(function.Body.Lbrace+1, hookFor(function))
		}
	}
	if hooked != source {
		insert(file.Name.End(), "; import whitewaterlab "+hooks)
		if strings.Contains(source, "reflect.New(req.argsType)") {
			hooked += "\nfunc init() { whitewaterlab.KeepArgumentTypes() }\n"
		}
	}
	return hooked
}

// hookFor returns the statement with which a function must start, or "".
func hookFor(function *ast.FuncDecl) string {
	name, receiver, parameters := function.Name.Name, fieldNames(function.Recv), fieldNames(function.Type.Params)
	owner := ""
	if receiver != "" {
		if pointer, ok := function.Recv.List[0].Type.(*ast.StarExpr); ok {
			owner = fmt.Sprint(pointer.X)
		}
	}
	switch {
	case owner == "ClientEnd" && name == "Call":
		return fmt.Sprintf("if true { return whitewaterlab.Call(%s, %s) };", receiver, parameters)
	case owner == "Persister" && function.Name.IsExported() && parameters != "":
		// Only the methods that save have parameters. Solutions add some of their own.
		return fmt.Sprintf("defer whitewaterlab.Saved(%s);", receiver)
	}
	return ""
}

func fieldNames(list *ast.FieldList) string {
	if list == nil {
		return ""
	}
	var names []string
	for _, field := range list.List {
		for _, name := range field.Names {
			if name.Name != "_" {
				names = append(names, name.Name)
			}
		}
	}
	return strings.Join(names, ", ")
}
