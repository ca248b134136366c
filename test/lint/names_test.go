package lint

import (
	"fmt"
	"go/ast"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// described are the packages that the docs speak of by their last name.
var described = []string{"stream", "stream/agg", "stream/pattern", "stream/streamtest", "connectors/kafka", "connectors/delta", "connectors/files", "connectors/gen", "connectors/http", "deltalake", "local"}

// After a dot, the name is part of a longer one, such as that of a Java class.
var describedName = regexp.MustCompile(`(?:^|[^.\w]|\.\.\.)([a-z]+)\.([A-Z][A-Za-z0-9]*)`)

// What the docs call by a package's name is exported there.
func TestNamesInDocs(t *testing.T) {
	top, err := root()
	if err != nil {
		t.Fatal(err)
	}
	exported := exportedNames(mustFiles(t))
	var pages, faults []string
	for _, pattern := range []string{"README.md", "docs/*.md", "docs/*/*.md", "docs/*/*/*.md"} {
		found, err := filepath.Glob(filepath.Join(top, pattern))
		if err != nil {
			t.Fatal(err)
		}
		pages = append(pages, found...)
	}
	for _, page := range pages {
		b, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range nameFaults(string(b), exported) {
			faults = append(faults, filepath.Base(page)+": "+f)
		}
	}
	report(t, "the docs name what is not there. Cure: look it up with go doc", faults)
}

func exportedNames(files []*file) map[string][]string {
	out := map[string][]string{}
	for _, f := range files {
		folder := path.Dir(f.path)
		if f.test || !slices.Contains(described, folder) {
			continue
		}
		add := func(id *ast.Ident) { out[path.Base(folder)] = append(out[path.Base(folder)], id.Name) }
		for _, d := range f.ast.Decls {
			switch d := d.(type) {
			case *ast.FuncDecl:
				if d.Recv == nil {
					add(d.Name)
				}
			case *ast.GenDecl:
				for _, s := range d.Specs {
					switch s := s.(type) {
					case *ast.TypeSpec:
						add(s.Name)
					case *ast.ValueSpec:
						for _, id := range s.Names {
							add(id)
						}
					}
				}
			}
		}
	}
	return out
}

func nameFaults(page string, exported map[string][]string) (faults []string) {
	for _, m := range describedName.FindAllStringSubmatch(page, -1) {
		if names, ok := exported[m[1]]; ok && token.IsExported(m[2]) && !slices.Contains(names, m[2]) {
			faults = append(faults, fmt.Sprintf("%s.%s", m[1], m[2]))
		}
	}
	return faults
}

func TestNameFaults(t *testing.T) {
	exported := map[string][]string{"stream": {"Map"}}
	if got := nameFaults("`stream.Map`, `stream.Reduce(x)` and time.Now, org.example.stream.Source", exported); !slices.Equal(got, []string{"stream.Reduce"}) {
		t.Errorf("got %v", got)
	}
}
