package lint

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// The commands parse flags, call and print. They may serve a handler, but they declare none.
func TestCommandsDeclareNoHandlers(t *testing.T) {
	forHandlers := []string{"ResponseWriter", "HandlerFunc", "Handle", "HandleFunc", "ServeMux", "NewServeMux"}
	var bad []string
	for _, f := range mustFiles(t) {
		if f.test || !strings.HasPrefix(f.path, "cmd/") {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if s, ok := n.(*ast.SelectorExpr); ok && slices.Contains(forHandlers, s.Sel.Name) {
				if pkg, ok := s.X.(*ast.Ident); ok && pkg.Name == "http" {
					bad = append(bad, f.at(n)+": http."+s.Sel.Name)
				}
			}
			return true
		})
	}
	report(t, "cmd has no HTTP handlers. Cure: declare an operation in package web, and call it with api.Client", bad)
}
