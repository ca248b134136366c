package main

import (
	"fmt"
	"io/fs"
	"maps"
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

func TestSelectFor(t *testing.T) {
	tree := fstest.MapFS{
		pathsFile:       {Data: []byte("# a comment\nkafka deploy/\n  kafka/script\n")},
		"app/a_test.go": source(`func TestSlow(t *testing.T) { testenv.Part(t, "sql") }`),
	}
	graph := importers{"base": {"kafka", "codec"}, "codec": {"sql/join"}, "kafka": {"app"}, "sql/join": {"app"}, "app": nil}
	subjects := map[string][]string{"kafka": {"kafka"}, "sql": {"sql"}, "faults": {"app"}}
	for files, want := range map[string]string{
		"README.md kafka/README.md":     "",
		"deploy/kafka.sh":               "kafka",
		"kafka/script.py":               "kafka",
		"kafka/a.go":                    "kafka race",
		"codec/a.go":                    "race sql",
		"base/a.go":                     "kafka race sql",
		"sql/join/testdata/a.sql":       "race sql",
		"app/a.go":                      "faults race",
		"app/a_test.go":                 "race sql",
		"app/deleted_test.go":           "race",
		"deploy/deleted_package/old.go": "",
	} {
		s, err := selectFor(tree, graph, subjects, strings.Fields(files))
		got := strings.Join(slices.Sorted(maps.Keys(s.parts)), " ")
		if err != nil || got != want || (len(s.slow) == 1) != (files == "app/a_test.go") {
			t.Errorf("%s: got %q and the slow tests %q, %v, want %q", files, got, s.slow, err, want)
		}
	}
}

// Each subject and each prefix exists, each part can be chosen, and a change to any package of the programs chooses one.
func TestSelectionMatchesTheTree(t *testing.T) {
	tree, parts, graph := os.DirFS(testenv.Root(t)), definedParts(t), must(listImporters())
	for _, s := range must(readScopes(tree)) {
		for _, prefix := range s.prefixes {
			if must(fs.Glob(tree, prefix+"*")) == nil || !slices.Contains(parts, s.part) {
				t.Errorf("%s: there is no part %s, or no path that begins with %s", pathsFile, s.part, prefix)
			}
		}
	}
	withSubjects := append(slices.Collect(maps.Keys(subjects)), "race")
	if !slices.Equal(slices.Sorted(slices.Values(withSubjects)), slices.Sorted(slices.Values(parts))) {
		t.Errorf("the parts %q have subjects, and .ci/part defines %q", withSubjects, parts)
	}
	for part, folders := range subjects {
		for _, folder := range folders {
			if _, err := fs.Stat(tree, folder); err != nil {
				t.Errorf("a subject of %s: %v", part, err)
			}
		}
	}
	for dir, importedBy := range graph {
		s := must(selectFor(tree, graph, subjects, []string{dir + "/a.go"}))
		if len(importedBy) > 0 && len(s.parts) < 2 {
			t.Errorf("a change to %s chooses no part: make it, or a package that imports it, a subject", dir)
		}
	}
}

// .ci/parts resumes a round, repeats what failed until it passes, and does not report a skipped part as passed.
func TestPartsScript(t *testing.T) {
	t.Setenv("SIZE", "") // make test-changed passes on these two
	t.Setenv("WEIR_BESIDE", "")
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
		{"--resume c typo", "c typo", "FAIL .* test-typo", false},
		{"--resume c", "", "NOT RUN .* test-c\n +why", true},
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

// Two parts that wait for each other can end only if they run at once. Each runs once, and either can fail the run.
func TestPartsRunBesideEachOther(t *testing.T) {
	t.Setenv("WEIR_BESIDE", "b")
	const makefile = "test-%:;@echo ran $*; touch $*; timeout 60 sh -c 'until [ -e a -a -e b ]; do sleep 0.01; done' && [ $* != $$FAIL ]\n"
	for _, fails := range []string{"none", "a", "b"} {
		t.Setenv("FAIL", fails)
		dir := t.TempDir()
		err := os.CopyFS(dir, fstest.MapFS{
			".ci/parts": {Data: must(os.ReadFile(filepath.Join(testenv.Root(t), ".ci", "parts")))},
			"Makefile":  {Data: []byte(makefile)},
		})
		if err != nil {
			t.Fatal(err)
		}
		out, err := exec.Command("bash", dir+"/.ci/parts", "a", "b").CombinedOutput()
		if (err == nil) != (fails == "none") {
			t.Errorf("when %s fails: got %v:\n%s", fails, err, out)
		}
		for _, part := range []string{"a", "b"} {
			passed := regexp.MustCompile(`(?m)^ok .* test-` + part).Match(out)
			if strings.Count(string(out), "ran "+part) != 1 || passed == (part == fails) {
				t.Errorf("when %s fails: wrong output for %s:\n%s", fails, part, out)
			}
		}
	}
}

// Of three parts with a worker each, a and b name the same server, and c names it with another port. c ends only after
// it has seen a part with the server, so the workers do run at once.
func TestPartsDoNotShareServers(t *testing.T) {
	t.Setenv("WEIR_BESIDE", "a b c")
	t.Setenv("WEIR_WORKERS", "3")
	const parts = "part_a() { # on servers with words\n\t(servers s3 redis; tests)\n}\n" +
		"part_b() {\n\tservers postgres %s\n}\npart_c() { # on servers with words\n\tservers redis:1\n}\n"
	// a keeps the server until c has started and b has had the time to start too, or until b has failed.
	const makefile = "wait = timeout 60 sh -c 'until $1; do sleep 0.01; done'\n" +
		"test-a test-b:;@mkdir used || { touch clash; exit 1; }; $(call wait,[ -e c ]); $(HOLD); rmdir used\n" +
		"test-c:;@$(call wait,[ -e used ]) && touch c\n"
	for _, tt := range []struct {
		server, hold string
		clashes      bool
	}{
		{"redis", "sleep 0.3", false},
		{"mqtt", "$(call wait,[ -e clash ])", true}, // the control: nothing keeps b waiting
	} {
		dir := t.TempDir()
		err := os.CopyFS(dir, fstest.MapFS{
			".ci/parts": {Data: must(os.ReadFile(filepath.Join(testenv.Root(t), ".ci", "parts")))},
			".ci/part":  {Data: fmt.Appendf(nil, parts, tt.server)},
			"Makefile":  {Data: []byte("HOLD = " + tt.hold + "\n" + makefile)},
		})
		if err != nil {
			t.Fatal(err)
		}
		out, err := exec.Command("bash", dir+"/.ci/parts", "a", "b", "c").CombinedOutput()
		_, missing := os.Stat(filepath.Join(dir, "clash"))
		if clashed := missing == nil; clashed != tt.clashes || !tt.clashes && err != nil {
			t.Errorf("with %s: got %v, and a clash is %t:\n%s", tt.server, err, clashed, out)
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
