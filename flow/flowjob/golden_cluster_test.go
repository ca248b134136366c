package flowjob_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// letterTime matches the time of a dead letter, which these sources take from a clock.
var letterTime = regexp.MustCompile(`"time":"[^"]*"`)

// Flows that read a Delta table, a Parquet file and a CSV file write the recorded JSON files and Delta tables.
func TestGoldenTables(t *testing.T) {
	dir := t.TempDir()
	check(t, os.CopyFS(dir+"/lake", os.DirFS(goldenDir+"/input")))
	flows := flowsOf(t, goldenDir+"/tables.yaml")
	var requests []node.RunRequest
	for _, f := range flows {
		requests = append(requests, node.RunRequest{Pack: f.Name, Params: map[string]string{"dir": dir}, KeyGroups: 4})
	}
	runToEnd(t, dir, flows, requests)
	g := openGolden(t, goldenDir+"/tables.golden")
	for _, f := range flows {
		lines := written(t, filepath.Join(dir, f.Name, "json"))
		if slices.Contains(sinksOf(t, f), "table") {
			lines = append(lines, tableRows(t, filepath.Join(dir, "lake", f.Name))...)
		}
		for _, letter := range deadLetters(t, written(t, filepath.Join(dir, f.Name, "errors"))) {
			lines = append(lines, letterTime.ReplaceAllString(strings.ReplaceAll(letter, dir, "DIR"), `"time":"TIME"`))
		}
		g.compare(t, f.Name, lines)
	}
}

// runToEnd runs jobs of the flows on a cluster in dir until all have finished.
func runToEnd(t *testing.T, dir string, flows []*flow.Flow, requests []node.RunRequest) {
	jobs := map[string]node.Build{}
	for _, f := range flows {
		jobs[f.Name] = f.Graph
	}
	c := cluster.Start(t, node.Options{Dir: dir, Jobs: jobs, Slots: len(requests)})
	defer c.Stop()
	for _, r := range requests {
		c.Submit(r)
	}
	for _, j := range c.Jobs.Jobs() {
		c.AwaitPhase(j.ID, fsm.Finished)
	}
}

// written returns the lines that a files sink has committed to a folder, sorted.
func written(t *testing.T, folder string) []string {
	return slices.Sorted(slices.Values(rig.Lines(t, folder+"/[^.]*")))
}

// tableRows returns the columns of a Delta table and its rows, sorted.
func tableRows(t *testing.T, folder string) []string {
	table, err := deltalake.Open(t.Context(), deltalake.NewFolderStore(folder), deltalake.TableOptions{})
	check(t, err)
	var rows []string
	for batch, err := range table.Latest().Scan(t.Context(), deltalake.ScanOptions{}) {
		check(t, err)
		rows = append(rows, asJSON(t, "table ", record.All(batch))...)
	}
	slices.Sort(rows)
	columns := "columns"
	for _, f := range table.Latest().Schema().Fields {
		columns += " " + f.Name + ":" + f.Type.String()
		if !f.Nullable {
			columns += "!"
		}
	}
	return append([]string{columns}, rows...)
}
