package sqljob

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// TestSuffix ends the name of the file that has the tests of an SQL job.
const TestSuffix = ".test.yaml"

// TestFile returns the path of the tests of the SQL file at a path.
func TestFile(path string) string { return strings.TrimSuffix(path, filepath.Ext(path)) + TestSuffix }

// Cases returns the tests in the file beside the job's. It returns none if there is no such file.
func (j *Job) Cases() ([]flowjob.Case, error) {
	r := yamlfile.Reader{File: TestFile(j.path)}
	text, err := os.ReadFile(r.File)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	tests := new(yaml.Node)
	for key, value := range yamlfile.Pairs(r.Parse(text, "the file holds no tests: it begins with tests:")) {
		switch {
		case key.Value != "tests":
			r.Unknown(key, "part of a test file", []string{"tests"})
		case value.Kind != yaml.SequenceNode:
			r.At(value, "tests are a list: begin each with a dash")
		default:
			tests = value
		}
	}
	if err := r.Result(); err != nil {
		return nil, err
	}
	var scans []string
	inputs, outputs := flowjob.Ends{Kind: "input table"}, flowjob.Ends{Kind: "view or output table"}
	for _, n := range j.plan.Nodes {
		if isScan(n) {
			scans = append(scans, n.Name)
			inputs.Names = append(inputs.Names, n.Name, streaming.TableOfScan(n.Name))
		}
	}
	slices.Sort(inputs.Names)
	inputs.Names = slices.Compact(inputs.Names)
	for _, o := range outputsOf(j.plan) {
		outputs.Names = append(outputs.Names, o.table)
	}
	cases, err := flowjob.ReadCases(r.File, tests, inputs, outputs)
	for i := range cases {
		cases[i].Final, cases[i].Given = true, recordsByScan(scans, cases[i].Given)
	}
	return cases, err
}

// recordsByScan gives the records of a table to each of its scans, except to one for which a test has its own.
func recordsByScan(scans []string, given map[string][][]byte) map[string][][]byte {
	all := map[string][][]byte{}
	for _, scan := range scans {
		for _, name := range []string{streaming.TableOfScan(scan), scan} {
			if records, ok := given[name]; ok {
				all[scan] = records
			}
		}
	}
	return all
}

// Marks returns no columns: a test names all that a view has.
func (j *Job) Marks() []string { return nil }

// TestJob makes the job for tests. In place of each sink, an operator with the name of its table gets the changes.
func (j *Job) TestJob(params map[string]string) (spi.Job, error) {
	outputs, results := outputsOf(j.plan), []*plan.Node{}
	for _, o := range outputs {
		result := o.Inputs[0]
		if result.Mode == plan.Upsert && len(result.Inputs) == 1 { // it has dropped the retractions for the sink
			result = result.Inputs[0]
		}
		results = append(results, result)
	}
	return stream.Build(params, func(g *stream.Graph) error {
		options := j.lowering()
		options.Test = true
		rows, err := exec.Build(g, only(j.plan, results...), options)
		if err != nil {
			return err
		}
		for i, o := range outputs {
			stream.Discard(stream.Map(rows[results[i]], o.table, func(r exec.Row) exec.Row { return r }), o.table+" end")
		}
		return nil
	})
}
