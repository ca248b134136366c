package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"regexp"
	"strconv"
	"strings"
)

// A test is a top-level test, example or fuzz target in the source.
type test struct {
	dir, name string
	parts     []string // none: it runs in make test
	quick     bool     // it also runs at the quick size of its parts
}

var testName = regexp.MustCompile(`^(Test|Example|Fuzz)([^a-z]|$)`)

// findTests reads all test files of the module at the top of tree.
func findTests(tree fs.FS) (tests []test, err error) {
	err = fs.WalkDir(tree, ".", func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && file != "." && outsideModule(tree, file):
			return fs.SkipDir
		case !strings.HasSuffix(file, "_test.go"):
			return nil
		}
		source, err := fs.ReadFile(tree, file)
		if err != nil {
			return err
		}
		found, err := testsIn(file, source)
		tests = append(tests, found...)
		return err
	})
	return tests, err
}

// outsideModule reports whether ./... leaves a folder out.
func outsideModule(tree fs.FS, dir string) bool {
	name := path.Base(dir)
	_, err := fs.Stat(tree, path.Join(dir, "go.mod"))
	return err == nil || name == "testdata" || name == "node_modules" || name[0] == '.' || name[0] == '_'
}

// testsIn returns the tests of a file. A call of testenv.Part that it cannot assign to a
// test is an error, because no tier would run that test.
func testsIn(file string, source []byte) (tests []test, err error) {
	positions := token.NewFileSet()
	f, err := parser.ParseFile(positions, file, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	assigned := map[ast.Node]bool{}
	for _, d := range f.Decls {
		fn, ok := d.(*ast.FuncDecl)
		if !ok || fn.Recv != nil || fn.Name.Name == "TestMain" || !testName.MatchString(fn.Name.Name) {
			continue
		}
		t := test{dir: path.Dir(file), name: fn.Name.Name}
		if call := firstCall(fn); isPart(call) {
			t.parts = literals(call.Args[1:])
			t.quick = call.Fun.(*ast.SelectorExpr).Sel.Name == "QuickPart"
			assigned[call] = len(t.parts) > 0
		}
		tests = append(tests, t)
	}
	ast.Inspect(f, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok && isPart(call) && !assigned[call] {
			err = fmt.Errorf("%s: testenv.Part must be the first statement of a test, with literal names", positions.Position(n.Pos()))
		}
		return err == nil
	})
	return tests, err
}

func firstCall(fn *ast.FuncDecl) *ast.CallExpr {
	if fn.Body == nil || len(fn.Body.List) == 0 {
		return nil
	}
	statement, ok := fn.Body.List[0].(*ast.ExprStmt)
	if !ok {
		return nil
	}
	call, _ := statement.X.(*ast.CallExpr)
	return call
}

func isPart(call *ast.CallExpr) bool {
	if call == nil || len(call.Args) == 0 {
		return false
	}
	selector, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	pkg, ok := selector.X.(*ast.Ident)
	return ok && pkg.Name == "testenv" && (selector.Sel.Name == "Part" || selector.Sel.Name == "QuickPart")
}

// literals returns the values of string literals, or nil if an expression is anything else.
func literals(expressions []ast.Expr) (values []string) {
	for _, e := range expressions {
		literal, ok := e.(*ast.BasicLit)
		if !ok {
			return nil
		}
		value, err := strconv.Unquote(literal.Value)
		if err != nil {
			return nil
		}
		values = append(values, value)
	}
	return values
}
