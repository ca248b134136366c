package faults

import (
	"cmp"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// goldenReaders has, for each release, today's tests that read its golden files, by the release's package. Those of
// messages, help and plans are left out. test/logic has the answers of the older releases' expressions too.
var goldenReaders = map[string]map[string]string{
	"ac35262": {
		"deltalake":         "Golden",
		"flow/flowtest":     "Flows",
		"schedule/calendar": "YearIsThatOfCroniter",
	},
	"c49e4537": {
		"deltalake":         "Golden",
		"flow/flowtest":     "Flows|Steps|GoldenExamples|GoldenSteps|GoldenTables|ReleasedStateResumes",
		"flow/nifi/el":      "SameResultsAsNiFi",
		"schedule/calendar": "YearIsThatOfCroniter",
		"sql":               "RecordedStatements|RecordedCases",
		"sql/streaming":     "TimeAgainstRecordedFlink|OverAgainstFlink|MatchRecognizeAgainstFlink",
	},
	"5b1f82e5": {
		"deltalake":         "Golden",
		"deltalake/dialect": "ReleasedTrees",
		"flow/flowjob":      "Flows|Steps|GoldenExamples|GoldenSteps|GoldenTables|ReleasedStateResumes",
		"flow/nifi/el":      "SameResultsAsNiFi",
		"formats/codec":     "Golden",
		"internal/calendar": "YearIsThatOfCroniter",
		"project/sqljob":    "ReleasedPlans",
		"sql":               "RecordedStatements|RecordedCases",
		"sql/streaming":     "TimeAgainstRecordedFlink|OverAgainstFlink|MatchRecognizeAgainstFlink",
		"test/logic":        "Logic",
	},
}

// movedPackages has today's folder for the packages of goldenReaders whose tests have moved.
var movedPackages = map[string]string{
	"flow/flowtest":     "flow/flowjob",
	"schedule/calendar": "internal/calendar",
}

func currentPackage(released string) string { return cmp.Or(movedPackages[released], released) }

// Each test of goldenReaders exists, so that make test notices one that has moved or has another name.
func TestGoldenReadersExist(t *testing.T) {
	for _, packages := range goldenReaders {
		for released, tests := range packages {
			pkg := currentPackage(released)
			source := rig.Lines(t, filepath.Join(testenv.Root(t), pkg, "*_test.go"))
			for name := range strings.SplitSeq(tests, "|") {
				declares := func(line string) bool { return strings.HasPrefix(line, "func Test"+name+"(") }
				if !slices.ContainsFunc(source, declares) {
					t.Errorf("%s has no Test%s: update goldenReaders or movedPackages", pkg, name)
				}
			}
		}
	}
}

func forReleases(t *testing.T, test func(t *testing.T, release string)) {
	for _, release := range []string{"ac35262", "c49e4537", "5b1f82e5"} {
		t.Run(release, func(t *testing.T) { test(t, release) })
	}
}

// Today's code gives the results that each release recorded. The tests run in the release's folders, so a golden file
// that was rewritten since hides nothing.
func TestReleasedGoldenFiles(t *testing.T) {
	testenv.Part(t, "releases")
	forReleases(t, func(t *testing.T, release string) {
		tree := testenv.OlderTree(t, release)
		for pkg, tests := range goldenReaders[release] {
			inTree := "env -C " + strconv.Quote(filepath.Join(tree, pkg))
			out, err := command(testenv.Root(t), "go", "test", "-v", "-vet=off", "-exec", inTree,
				"-run", "^Test("+tests+")$", "./"+currentPackage(pkg))
			for name := range strings.SplitSeq(tests, "|") {
				if !strings.Contains(out, "--- PASS: Test"+name+" ") {
					t.Errorf("Test%s of %s did not pass: %v", name, pkg, err)
				}
			}
		}
	})
}

// The Go examples of each release compile against today's packages, and pass their own tests.
func TestReleasedGoExamples(t *testing.T) {
	testenv.Part(t, "releases")
	forReleases(t, func(t *testing.T, release string) {
		root, tree := testenv.Root(t), testenv.OlderTree(t, release)
		replace := map[string]string{}
		overlay := filepath.Join(t.TempDir(), "overlay.json")
		args := []string{"test", "-vet=off", "-overlay", overlay}
		for name := range strings.FieldsSeq("abandoned feed fraud medallion minutes priced sequence sessions wordcount") {
			args = append(args, "./examples/"+name+"/...")
			patterns := []string{"examples/" + name + "/*.go", "examples/" + name + "/*/*.go"}
			for _, file := range filesIn(t, root, patterns...) {
				replace[filepath.Join(root, file)] = ""
			}
			for _, file := range filesIn(t, tree, patterns...) {
				replace[filepath.Join(root, file)] = filepath.Join(tree, file)
			}
		}
		text, err := json.Marshal(map[string]any{"Replace": replace})
		if err == nil {
			err = os.WriteFile(overlay, text, 0o600)
		}
		if err == nil {
			_, err = command(root, "go", args...)
		}
		if err != nil {
			t.Error(err)
		}
	})
}

// Each example flow, SQL job, DAG and project that a release checks or tests without an error still passes.
func TestReleasedExampleFiles(t *testing.T) {
	testenv.Part(t, "releases")
	forReleases(t, func(t *testing.T, release string) {
		tree, old := testenv.OlderWeir(t, release)
		passed := 0
		files := filesIn(t, tree, "examples/*/*.yaml", "examples/*/*/weir.yaml", "examples/sql/*.sql",
			"schedule/airflow/testdata/dags/*.py")
		for _, file := range files {
			dir, name := filepath.Split(filepath.Join(tree, file))
			commands := [][]string{{"check", name}, {"test", name}, {"dag", "check", name}}
			today := dir
			if name == "weir.yaml" {
				commands, today = [][]string{{"check"}, {"test"}}, asOwnModule(t, dir)
			}
			for _, args := range commands {
				if _, err := command(dir, old, args...); err != nil {
					continue
				}
				passed++
				if _, err := command(today, testenv.Weir(t), args...); err != nil {
					t.Errorf("%s: %v", file, err)
				}
			}
		}
		t.Logf("%d commands were compared", passed)
		if passed < 10 {
			t.Errorf("the release itself passes only %d commands", passed)
		}
	})
}

// asOwnModule copies a project into a Go module of its own, as a user has it. Within a release's source tree, its Go
// jobs would be built with that release's packages, which fit only that release's weir.
func asOwnModule(t *testing.T, project string) string {
	dir := filepath.Join(t.TempDir(), "project")
	err := os.CopyFS(dir, os.DirFS(project))
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module shop\n\ngo 1.26\n"), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// testdata/released_jobs has jobs on which the releases differ, each in the folder of the release whose results bind
// it. They pass their tests there and today.
func TestReleasedJobFiles(t *testing.T) {
	testenv.Part(t, "releases")
	for _, release := range []string{"c49e4537", "5b1f82e5"} {
		dir := filepath.Join("testdata/released_jobs", release)
		files := filesIn(t, dir, "*.sql")
		if len(files) == 0 {
			t.Errorf("%s has no job files", dir)
		}
		for _, file := range files {
			for _, weir := range []string{testenv.OlderProgram(t, release, "weir"), testenv.Weir(t)} {
				for _, verb := range []string{"check", "test"} {
					if _, err := command(dir, weir, verb, file); err != nil {
						t.Errorf("%s of %s: %v", file, release, err)
					}
				}
			}
		}
	}
}

// filesIn returns the files that match some patterns, relative to a folder.
func filesIn(t *testing.T, dir string, patterns ...string) (files []string) {
	for _, pattern := range patterns {
		found, err := fs.Glob(os.DirFS(dir), pattern)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, found...)
	}
	return files
}
