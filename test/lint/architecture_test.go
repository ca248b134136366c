package lint

import (
	"cmp"
	"fmt"
	"go/ast"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const architecture = "docs/internals/architecture.md"

var (
	stopRef   = regexp.MustCompile("`([a-z][a-z0-9_/]*\\.go):([A-Za-z0-9_.]*)`")
	stopLine  = regexp.MustCompile(`^([0-9]+)\. `)
	folderRow = regexp.MustCompile("(?m)^\\| *([a-z]*) *\\| `([^`]+)` \\| .+ \\|$")
)

// Each stop on the way of a record, a barrier or a commit names a function that is there,
// and the table of folders is the one that imports are held to.
func TestArchitecturePage(t *testing.T) {
	top, err := root()
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(top, architecture))
	if err != nil {
		t.Fatal(err)
	}
	declared := declarations(mustFiles(t))
	report(t, "a newcomer follows this page through the code. Cure: follow it yourself from the stop before, and name where it goes on", stopFaults(string(page), declared))
	var want []string
	for _, l := range layers {
		for _, folder := range l.folders {
			want = append(want, l.name+" "+folder)
		}
	}
	if got := folderRows(string(page)); !slices.Equal(got, want) {
		t.Errorf("the map in %s needs one row for each folder of table_test.go:\n got %q\nwant %q", architecture, got, want)
	}
}

// declarations returns what each file that is no test declares: functions, types, and
// methods as type.method.
func declarations(files []*file) map[string][]string {
	out := map[string][]string{}
	for _, f := range files {
		if f.test {
			continue
		}
		out[f.path] = []string{}
		for _, d := range f.ast.Decls {
			switch d := d.(type) {
			case *ast.FuncDecl:
				name := d.Name.Name
				if d.Recv != nil {
					name = receiver(d) + "." + name
				}
				out[f.path] = append(out[f.path], name)
			case *ast.GenDecl:
				for _, s := range d.Specs {
					if s, ok := s.(*ast.TypeSpec); ok {
						out[f.path] = append(out[f.path], s.Name.Name)
					}
				}
			}
		}
	}
	return out
}

// stopFaults checks the numbered lists of the page. A stop is a line with what is indented
// below it; its files are named by the end of their paths.
func stopFaults(page string, declared map[string][]string) (bad []string) {
	stop, refs := "", 0
	end := func() {
		if stop != "" && refs == 0 {
			bad = append(bad, stop+": it names no `file.go:function`")
		}
		stop, refs = "", 0
	}
	section, last := "", 0
	for i, line := range strings.Split(page, "\n") {
		if m := stopLine.FindStringSubmatch(line); m != nil {
			end()
			stop = fmt.Sprintf("%s:%d: stop %s of %q", architecture, i+1, m[1], section)
			n, _ := strconv.Atoi(m[1])
			if last++; n != last || n >= 10 {
				bad = append(bad, fmt.Sprintf("%s: it is number %d, of less than ten", stop, last))
			}
		} else if !strings.HasPrefix(line, " ") {
			end()
		}
		if title, ok := strings.CutPrefix(line, "## "); ok {
			section, last = title, 0
		}
		for _, m := range stopRef.FindAllStringSubmatch(line, -1) {
			refs++
			if fault := refFault(m[1], m[2], declared); fault != "" {
				bad = append(bad, fmt.Sprintf("%s:%d: %s", architecture, i+1, fault))
			}
		}
	}
	end()
	return bad
}

func refFault(name, function string, declared map[string][]string) string {
	var found []string
	for path := range declared {
		if path == name || strings.HasSuffix(path, "/"+name) {
			found = append(found, path)
		}
	}
	slices.Sort(found)
	switch {
	case len(found) == 0:
		return "there is no file " + name
	case len(found) > 1:
		return fmt.Sprintf("%s may be any of %v", name, found)
	case !slices.Contains(declared[found[0]], function):
		return fmt.Sprintf("%s declares no %s", found[0], function)
	}
	return ""
}

// folderRows returns the layer and the folder of each row of the map. A row without a layer has that of the row above.
func folderRows(page string) (rows []string) {
	layer := ""
	for _, m := range folderRow.FindAllStringSubmatch(page, -1) {
		layer = cmp.Or(m[1], layer)
		rows = append(rows, layer+" "+m[2])
	}
	return rows
}

// The rules notice what they should.
func TestArchitectureFaults(t *testing.T) {
	declared := map[string][]string{"a/b/x.go": {"F", "T", "T.m"}, "a/c/x.go": {"F"}, "a/c/y.go": nil}
	for _, tt := range []struct {
		page string
		want int
	}{
		{"1. It begins (`b/x.go:F`)\n2. and goes on\n   elsewhere (`c/x.go:F`, `b/x.go:T.m`).", 0},
		{"1. It begins.", 1},
		{"1. It begins.\n\nNot a stop: `b/x.go:F`.", 1},
		{"1. A renamed function (`b/x.go:G`).", 1},
		{"1. A method of another type (`b/x.go:T.F`).", 1},
		{"1. A file that went (`b/z.go:F`).", 1},
		{"1. Either of two (`x.go:F`).", 1},
		{"1. One (`b/x.go:F`).\n3. Three (`b/x.go:F`).", 1},
		{"Outside of lists too: `b/x.go:G`.", 1},
		{"## One\n1. It begins (`b/x.go:F`).\n## Two\n1. It begins (`b/x.go:F`).", 0},
	} {
		if got := stopFaults(tt.page, declared); len(got) != tt.want {
			t.Errorf("%q: %q, want %d", tt.page, got, tt.want)
		}
	}
}
