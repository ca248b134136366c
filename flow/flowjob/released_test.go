package flowjob_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
)

// The release ac35262 stopped two flows in the middle of their input file, with open windows and values in a dedupe
// step (testdata/released/record.sh). Resumed from those savepoints, they give the results of an uninterrupted run.
func TestReleasedStateResumes(t *testing.T) {
	const cwd = "/proc/self/cwd" // the savepoints name the input file by this path
	if _, err := os.Stat(cwd); err != nil {
		testenv.NotApplicable(t, "%v", err)
	}
	data, err := filepath.Abs("testdata/released")
	check(t, err)
	dir := t.TempDir()
	t.Chdir(dir)
	input := read(t, data+"/before.jsonl") + read(t, data+"/after.jsonl")
	// The resumed jobs get a file whose first row is different, so only their state has the right one.
	for folder, text := range map[string]string{"whole": input, "in": strings.Replace(input, "north", "wrong", 1)} {
		check(t, os.Mkdir(folder, 0o755))
		check(t, os.WriteFile(folder+"/sales.jsonl", []byte(text), 0o644))
	}
	var flows []*flow.Flow
	var requests []node.RunRequest
	for _, name := range []string{"tumbling", "sliding"} {
		flows = append(flows, flowsOf(t, data+"/"+name+".yaml")...)
		add := func(run, in, savepoint string) {
			requests = append(requests, node.RunRequest{
				Pack: name, Name: name + run, Restore: savepoint, Bounded: true, KeyGroups: 4,
				Params: map[string]string{"in": cwd + in, "out": filepath.Join(dir, name+run)},
			})
		}
		add("", "/in", data+"/pipelines/"+name+"/epochs/00000000000000000001")
		add("-uninterrupted", "/whole", "")
		add("-control", "/in", "")
	}
	runToEnd(t, dir, flows, requests)
	g := openGolden(t, data+"/results.golden")
	for _, f := range flows {
		resumed := written(t, f.Name)
		g.compare(t, f.Name, resumed)
		want := strings.ReplaceAll(strings.Join(written(t, f.Name+"-uninterrupted"), "\n"), "/whole/", "/in/")
		if got := strings.Join(resumed, "\n"); got != want {
			t.Errorf("%s resumed with the results\n%s\nbut an uninterrupted run gives\n%s", f.Name, got, want)
		}
		if slices.Equal(written(t, f.Name+"-control"), resumed) {
			t.Errorf("%s gives the same results without the savepoint", f.Name)
		}
	}
}
