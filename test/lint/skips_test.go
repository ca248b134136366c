package lint

import (
	"go/ast"
	"go/token"
	"slices"
	"testing"
)

// Tests skip only through internal/testenv, so that WEIR_NO_SKIP and the tiers cover them all.
func TestSkips(t *testing.T) {
	var bad []string
	for _, f := range mustFiles(t) {
		if f.test && f.pkg.dir() != "internal/testenv" {
			bad = append(bad, skipFaults(f)...)
		}
	}
	report(t, "a test does not skip by itself. Cure: testenv.Part, testenv.Missing or testenv.NotApplicable", bad)
}

func skipFaults(f *file) (bad []string) {
	ast.Inspect(f.ast, func(n ast.Node) bool {
		statement, ok := n.(*ast.ExprStmt)
		if !ok {
			return true
		}
		if call, ok := statement.X.(*ast.CallExpr); ok {
			if method, ok := call.Fun.(*ast.SelectorExpr); ok && slices.Contains([]string{"Skip", "Skipf", "SkipNow"}, method.Sel.Name) {
				bad = append(bad, f.at(call)+": "+method.Sel.Name)
			}
		}
		return true
	})
	return bad
}

func TestSkipFaults(t *testing.T) {
	const source = `package x; func TestA(t *testing.T) { t.Skip("a"); d.t.SkipNow(); testenv.Missing(t, "b"); _ = o.Skip }`
	f := parse(token.NewFileSet(), &pkg{ImportPath: module + "/x"}, "x/x_test.go", []byte(source), true)
	if got := skipFaults(f); len(got) != 2 {
		t.Errorf("got %q, want two", got)
	}
}
