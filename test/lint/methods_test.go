package lint

import (
	"fmt"
	"go/ast"
	"path"
	"slices"
	"strings"
	"testing"
)

// maxMethods limits the types in smallTypeFolders. A type with more has several jobs, and each needs its own state.
const maxMethods = 60

var smallTypeFolders = []string{"node/", "project/", "jobmanager/job/", "sql/exec/"}

func TestMethodsOfAType(t *testing.T) {
	counts := map[string]int{}
	for _, f := range mustFiles(t) {
		if f.test || !slices.ContainsFunc(smallTypeFolders, func(dir string) bool { return strings.HasPrefix(f.path, dir) }) {
			continue
		}
		for _, d := range f.ast.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && fn.Recv != nil {
				counts[path.Dir(f.path)+"."+receiver(fn)]++
			}
		}
	}
	if counts["node.Cluster"] == 0 {
		t.Fatal("no method of node.Cluster was counted")
	}
	var bad []string
	for name, n := range counts {
		if n > maxMethods {
			bad = append(bad, fmt.Sprintf("%s has %d methods", name, n))
		}
	}
	report(t, fmt.Sprintf("a type has at most %d methods. Cure: give one of its concerns a type of its own", maxMethods), bad)
}
