package lint

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

type layer struct {
	name    string
	folders []string
}

func topFolder(dir string) string {
	if dir == sqlMigrations {
		return "sql"
	}
	top, _, _ := strings.Cut(dir, "/")
	return top
}

// layerOf returns the index of a package's layer, or -1.
func layerOf(dir string) int {
	return slices.IndexFunc(layers, func(l layer) bool { return slices.Contains(l.folders, topFolder(dir)) })
}

// Go forbids a cycle of packages, but not one of folders through different packages.
func TestFoldersHaveNoCycle(t *testing.T) {
	report(t, "the top-level folders form no import cycle. "+importCure, importsInCycles(mustPackages(t)))

	importing := func(from, to string) *pkg {
		return &pkg{ImportPath: module + "/" + from, Imports: []string{module + "/" + to}}
	}
	planted := []*pkg{importing("local", "web"), importing("web", "node"), importing("node/a", "local/b"), importing("cmd", "web")}
	want := []string{"local imports web", "node/a imports local/b", "web imports node"}
	if got := importsInCycles(planted); !slices.Equal(got, want) {
		t.Errorf("the planted cycle is reported as %q, want %q", got, want)
	}
}

// importsInCycles returns one import for each pair of folders that lies on a cycle.
func importsInCycles(pkgs []*pkg) []string {
	type edge struct{ from, to string }
	examples := map[edge]string{}
	for _, p := range pkgs {
		for _, imported := range p.Imports {
			to, inModule := strings.CutPrefix(imported, module+"/")
			if e := (edge{topFolder(p.dir()), topFolder(to)}); inModule && e.from != e.to && p.dir() != aboveItsLayer {
				examples[e] = p.dir() + " imports " + to
			}
		}
	}
	var reaches func(from, to string, seen map[string]bool) bool
	reaches = func(from, to string, seen map[string]bool) bool {
		seen[from] = true
		for e := range examples {
			if e.from == from && !seen[e.to] && reaches(e.to, to, seen) {
				return true
			}
		}
		return from == to
	}
	maps.DeleteFunc(examples, func(e edge, _ string) bool { return !reaches(e.to, e.from, map[string]bool{}) })
	return slices.Sorted(maps.Values(examples))
}
