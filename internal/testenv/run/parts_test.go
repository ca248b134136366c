package main

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/weirstream/weir/internal/testenv"
)

func TestPartsConcerned(t *testing.T) {
	tree := fstest.MapFS{
		pathsFile:     {Data: []byte("# a comment\nkafka broker/\n  deploy/kafka\n\nsim actors/ broker/txn/\n")},
		"x/a_test.go": source(`func TestSlow(t *testing.T) { testenv.Part(t, "sim") }`),
	}
	for files, want := range map[string]string{
		"README.md brokers/a.go x/deleted_test.go": "",
		"deploy/kafka.sh":                          "kafka",
		"broker/txn/a.go":                          "kafka sim",
		"x/a_test.go":                              "sim",
	} {
		if got, err := partsConcerned(tree, strings.Fields(files)); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, %v, want %q", files, got, err, want)
		}
	}
}

// Each part has a scope, each prefix matches a file, and each package with tests is in some scope.
func TestScopesMatchTheTree(t *testing.T) {
	tree := os.DirFS(testenv.Root(t))
	scopes := must(readScopes(tree))
	var parts []string
	for _, s := range scopes {
		parts = append(parts, s.part)
		for _, prefix := range s.prefixes {
			if must(fs.Glob(tree, prefix+"*")) == nil {
				t.Errorf("%s: no path begins with %s", pathsFile, prefix)
			}
		}
	}
	if want := partsOf(string(must(fs.ReadFile(tree, ".ci/parts.mk")))); !slices.Equal(parts, want) {
		t.Errorf("%s has the parts\n%q, and .ci/parts.mk has\n%q", pathsFile, parts, want)
	}
	seen := map[string]bool{"test/lint": true} // make test runs all of it
	for _, test := range must(findTests(tree)) {
		if !seen[test.dir] && !slices.ContainsFunc(scopes, func(s scope) bool { return s.has(test.dir + "/") }) {
			t.Errorf("%s: add %s/ to the parts that it concerns", pathsFile, test.dir)
		}
		seen[test.dir] = true
	}
}

// .ci/parts resumes a round, repeats what failed until it passes, and does not report a skipped part as passed.
func TestPartsScript(t *testing.T) {
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		".ci/parts": {Data: must(os.ReadFile(filepath.Join(testenv.Root(t), ".ci", "parts")))},
		"Makefile":  {Data: []byte("test-a:;@:\ntest-b:;@test -e fixed\ntest-fix:;@touch fixed\ntest-c:;@echo why >>$$WEIR_NOT_RUN\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		args, ran, says string
		passes          bool
	}{
		{"--resume a b", "a b", "FAIL .* test-b", false},
		{"--resume a b", "b", "ok .* test-a", false},
		{"--and-failed a", "a b", "FAIL .* test-b", false},
		{"--and-failed fix", "fix b", "ok .* test-b", true},
		{"typo", "typo", "FAIL .* test-typo", false},
		{"--and-failed", "", "No part", true},
		{"--resume a b", "b", "ok .* test-b", true},
		{"--resume a b", "a b", "ok .* test-b", true},
		{"c", "c", "NOT RUN .* test-c\n +why", true},
	} {
		out, err := exec.Command("bash", append([]string{dir + "/.ci/parts"}, strings.Fields(step.args)...)...).CombinedOutput()
		var ran []string
		for _, m := range regexp.MustCompile(`== test-(\w+)`).FindAllSubmatch(out, -1) {
			ran = append(ran, string(m[1]))
		}
		if strings.Join(ran, " ") != step.ran || (err == nil) != step.passes || !regexp.MustCompile(step.says).Match(out) {
			t.Fatalf("want %+v, got %v:\n%s", step, err, out)
		}
	}
}

// A second run takes a hermetic package from the cache, and runs one that starts a program again.
func TestOnlyHermeticPackagesAreCached(t *testing.T) {
	t.Chdir(t.TempDir())
	err := os.CopyFS(".", fstest.MapFS{
		"go.mod":          {Data: []byte("module m\n")},
		"pure/a_test.go":  source(`import "testing"; func TestA(t *testing.T) {}`),
		"child/a_test.go": source(`import ("os/exec"; "testing"); func TestA(t *testing.T) { exec.Command("true").Run() }`),
	})
	var out strings.Builder
	for i := 0; i < 2 && err == nil; i++ {
		out.Reset()
		err = run([]string{"-cached", "./..."}, &out)
	}
	if got := out.String(); err != nil || !strings.Contains(got, "pure\t(cached)") || strings.Contains(got, "child\t(cached)") {
		t.Errorf("%v:\n%s", err, got)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
