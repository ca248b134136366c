package main

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/weirstream/weir/cmd/weir/cli/clitest"
)

// The tests named TestReference... generate pages of docs/reference. Commands, flags and metrics carry their own
// descriptions. Names that the code has only as string literals are described in these tests, which compare them with
// the source in both directions.

const rewriteReference = "go test ./cmd/weir -run Reference -rewrite"

func newReferencePage(title string) *clitest.Page {
	p := new(clitest.Page)
	p.Block("# " + title)
	p.Block("<!-- Generated from the code. Do not edit; run: " + rewriteReference + " -->")
	return p
}

func checkReferencePage(t *testing.T, name string, p *clitest.Page) {
	t.Helper()
	clitest.Golden(t, "../../docs/reference/"+name, p.String(), *rewrite, rewriteReference)
}

// An entry describes one name, or several that spaces separate.
type entry struct{ names, text string }

func namesOf(lists ...[]entry) (names []string) {
	for _, e := range slices.Concat(lists...) {
		names = append(names, strings.Fields(e.names)...)
	}
	return names
}

// listEntries adds entries to a page. form writes a name as users do, with NAME in its place.
func listEntries(p *clitest.Page, form string, entries []entry) {
	for _, e := range entries {
		var names []string
		for _, name := range strings.Fields(e.names) {
			names = append(names, "`"+strings.Replace(form, "NAME", name, 1)+"`")
		}
		p.Item(strings.Join(names, ", ") + ": " + e.text)
	}
}

// checkDocumented fails unless the names in the code and the documented ones are the same. list names the Go
// variable that documents them.
func checkDocumented(t *testing.T, list string, inCode, documented []string) {
	t.Helper()
	for _, name := range inCode {
		if !slices.Contains(documented, name) {
			t.Errorf("%s is not documented: add it to %s, then run: %s", name, list, rewriteReference)
		}
	}
	for _, name := range documented {
		if !slices.Contains(inCode, name) {
			t.Errorf("%s is not in the code: remove it from %s, then run: %s", name, list, rewriteReference)
		}
	}
}

// notProduct are folders whose code users do not run. Tests put the sources of released versions in bin.
var notProduct = []string{
	"bench", "deploy", "docs", "examples", "test/connect", "test/faults", "test/logic", "test/minicluster", "test/rig",
	"internal/testenv", "bin", "dist", "web/console/node_modules",
}

func withoutCommentLines(text string) string {
	var kept strings.Builder
	for line := range strings.Lines(text) {
		if code := strings.TrimSpace(line); !strings.HasPrefix(code, "//") && !strings.HasPrefix(code, "#") {
			kept.WriteString(line)
		}
	}
	return kept.String()
}

// productSource returns the Go and Python files of the product without their comment lines, by their paths in the
// repository.
var productSource = sync.OnceValues(func() (map[string]string, error) {
	repository, files := os.DirFS("../.."), map[string]string{}
	return files, fs.WalkDir(repository, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		if name := d.Name(); d.IsDir() && (slices.Contains(notProduct, path) || name == "testdata" || name[0] == '.') {
			return fs.SkipDir
		}
		if ext := filepath.Ext(path); d.IsDir() || ext != ".go" && ext != ".py" || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		text, err := fs.ReadFile(repository, path)
		files[path] = withoutCommentLines(string(text))
		return err
	})
})

// findInSource returns what the first group of a pattern matches in the product's files whose paths have a prefix.
func findInSource(t *testing.T, prefix, pattern string) []string {
	t.Helper()
	files, err := productSource()
	if err != nil {
		t.Fatal(err)
	}
	var texts []string
	for _, path := range slices.Sorted(maps.Keys(files)) {
		if strings.HasPrefix(path, prefix) {
			texts = append(texts, files[path])
		}
	}
	found := findAll(pattern, texts...)
	slices.Sort(found)
	return slices.Compact(found)
}

// findAll returns what the first group of a pattern matches in texts.
func findAll(pattern string, texts ...string) (found []string) {
	wanted := regexp.MustCompile(pattern)
	for _, text := range texts {
		for _, m := range wanted.FindAllStringSubmatch(text, -1) {
			found = append(found, m[1])
		}
	}
	return found
}

// codeList writes names as code, separated by commas.
func codeList(names []string) string { return "`" + strings.Join(names, "`, `") + "`" }
