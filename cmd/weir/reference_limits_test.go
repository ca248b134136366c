package main

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
	"text/template"
	"time"
)

// The page of limits has the values of the constants that its template names.
func TestReferenceLimits(t *testing.T) {
	text, err := os.ReadFile("testdata/limits.tmpl")
	if err != nil {
		t.Fatal(err)
	}
	limits, err := fillLimits(os.DirFS("../.."), string(text))
	if err != nil {
		t.Fatalf("%v: correct testdata/limits.tmpl, then run: %s", err, rewriteReference)
	}
	p := newReferencePage("Limits")
	p.Block(strings.TrimSpace(limits))
	checkReferencePage(t, "limits.md", p)
}

// fillLimits executes a template whose functions count, size and duration take the folder of a package and an
// expression over its constants. Most limits are not exported, so they are read from the source.
func fillLimits(tree fs.FS, text string) (string, error) {
	source := constantSource{tree: tree, files: map[string][]string{}}
	functions := template.FuncMap{}
	for name, units := range limitUnits {
		functions[name] = func(folder, expression string) (string, error) {
			e, err := parser.ParseExpr(expression)
			if err != nil {
				return "", err
			}
			v, err := source.evaluate(folder, e)
			if err != nil {
				return "", err
			}
			return formatLimit(v, units), nil
		}
	}
	page, err := template.New("limits").Funcs(functions).Parse(text)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	err = page.Execute(&out, nil)
	return out.String(), err
}

type limitUnit struct {
	size   int64
	suffix string
}

// limitUnits has the units of each kind of limit, largest first.
var limitUnits = map[string][]limitUnit{
	"count": {{1, ""}},
	"size":  {{1 << 30, " GiB"}, {1 << 20, " MiB"}, {1 << 10, " KiB"}, {1, " bytes"}},
	"duration": {
		{int64(24 * time.Hour), " d"}, {int64(time.Hour), " h"}, {int64(time.Minute), " min"},
		{int64(time.Second), " s"}, {int64(time.Millisecond), " ms"}, {1, " ns"},
	},
}

// formatLimit writes a value in the largest unit that divides it.
func formatLimit(v constant.Value, units []limitUnit) string {
	n, exact := constant.Int64Val(constant.ToInt(v))
	if !exact {
		return v.String()
	}
	unit := units[slices.IndexFunc(units, func(u limitUnit) bool { return n%u.size == 0 })]
	digits := strconv.FormatInt(n/unit.size, 10)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits + unit.suffix
}

// A constantSource computes constants without loading their packages' imports.
type constantSource struct {
	tree  fs.FS
	files map[string][]string // the texts of the Go files in each folder that was read
}

var importedConstants = map[string]int64{
	"time.Microsecond": int64(time.Microsecond), "time.Millisecond": int64(time.Millisecond),
	"time.Second": int64(time.Second), "time.Minute": int64(time.Minute), "time.Hour": int64(time.Hour),
	"math.MaxUint16": math.MaxUint16,
}

func (s constantSource) evaluate(folder string, e ast.Expr) (constant.Value, error) {
	switch e := e.(type) {
	case *ast.BasicLit:
		return constant.MakeFromLiteral(e.Value, e.Kind, 0), nil
	case *ast.ParenExpr:
		return s.evaluate(folder, e.X)
	case *ast.SelectorExpr:
		if n, ok := importedConstants[types.ExprString(e)]; ok {
			return constant.MakeInt64(n), nil
		}
	case *ast.Ident:
		definition, err := s.definition(folder, e.Name)
		if err != nil {
			return nil, err
		}
		return s.evaluate(folder, definition)
	case *ast.BinaryExpr:
		x, err := s.evaluate(folder, e.X)
		if err != nil {
			return nil, err
		}
		y, err := s.evaluate(folder, e.Y)
		if err != nil {
			return nil, err
		}
		result, err := types.Eval(token.NewFileSet(), nil, token.NoPos, fmt.Sprint(x, e.Op, y))
		return result.Value, err
	}
	return nil, fmt.Errorf("cannot compute %s in %s", types.ExprString(e), folder)
}

// definition returns the expression that a package assigns to a top-level name.
func (s constantSource) definition(folder, name string) (ast.Expr, error) {
	texts, err := s.read(folder)
	if err != nil {
		return nil, err
	}
	assigns := regexp.MustCompile(name + ` [\w. ]*= `) // saves parsing the other files
	for _, text := range texts {
		if !assigns.MatchString(text) {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), folder, text, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, d := range file.Decls {
			group, ok := d.(*ast.GenDecl)
			if !ok {
				continue
			}
			for _, spec := range group.Specs {
				if v, ok := spec.(*ast.ValueSpec); ok && len(v.Values) == 1 && v.Names[0].Name == name {
					return v.Values[0], nil
				}
			}
		}
	}
	return nil, fmt.Errorf("%s has no constant %s", folder, name)
}

func (s constantSource) read(folder string) ([]string, error) {
	if texts, ok := s.files[folder]; ok {
		return texts, nil
	}
	names, err := fs.Glob(s.tree, folder+"/*.go")
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, err := fs.ReadFile(s.tree, name)
		if err != nil {
			return nil, err
		}
		s.files[folder] = append(s.files[folder], string(text))
	}
	return s.files[folder], nil
}

// A limit has the value of its constant, and a constant that is gone is an error.
func TestLimitsComeFromConstants(t *testing.T) {
	tree := fstest.MapFS{
		"p/a.go":      {Data: []byte("package p\nconst (\n\tpage = 64 << 10\n\twait = 90 * time.Second\n\tfar = q.Max\n)")},
		"p/b.go":      {Data: []byte("package p\nconst file = (1 + 31) * page\nfunc f() { const local = 1 }")},
		"p/a_test.go": {Data: []byte("package p\nconst tested = 1")},
	}
	for text, want := range map[string]string{
		`{{size "p" "file"}}`:       "2 MiB",
		`{{size "p" "page+1"}}`:     "65,537 bytes",
		`{{count "p" "file/2"}}`:    "1,048,576",
		`{{count "p" "1e140"}}`:     "1e+140",
		`{{duration "p" "wait"}}`:   "90 s",
		`{{duration "p" "2*wait"}}`: "3 min",
		`{{count "p" "local"}}`:     "",
		`{{count "p" "tested"}}`:    "",
		`{{count "p" "far"}}`:       "",
		`{{count "gone" "page"}}`:   "",
	} {
		got, err := fillLimits(tree, text)
		if got != want || (err != nil) != (want == "") {
			t.Errorf("%s = %q, %v; want %q", text, got, err, want)
		}
	}
}
