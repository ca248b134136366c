package sqljob

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/project/change"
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

// TestedBy returns the file in SQL or Python whose tests are in the file at a path, or "".
func TestedBy(path string) string {
	base, isTest := strings.CutSuffix(path, TestSuffix)
	for _, extension := range []string{".sql", ".py"} {
		if _, err := os.Stat(base + extension); isTest && err == nil {
			return base + extension
		}
	}
	return ""
}

// Cases returns the tests in the file beside the job's. It returns none if there is no such file.
func (j *Job) Cases() ([]flowjob.Case, error) {
	r := yamlfile.Reader{File: TestFile(j.path)}
	text, err := charset.ReadFile(r.File)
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
		if change.IsScan(n) {
			scans = append(scans, n.Name)
			inputs.Names = append(inputs.Names, n.Name, streaming.TableOfScan(n.Name))
		}
	}
	slices.Sort(inputs.Names)
	inputs.Names = slices.Compact(inputs.Names)
	keys := map[string][]string{}
	for _, o := range change.OutputsOf(j.plan) {
		outputs.Names = append(outputs.Names, o.Table)
		if upserts, ok := o.Inputs[0].Op.(plan.Upserts); ok && !upserts.Deletes {
			keys[o.Table] = upserts.Key
		}
	}
	cases, err := flowjob.ReadCases(r.File, tests, inputs, outputs)
	var ignored flowjob.Faults
	for i := range cases {
		ignored = append(ignored, checkGiven(j, r.File, cases[i])...)
		cases[i].Final, cases[i].Keys, cases[i].Given = true, keys, recordsByScan(scans, cases[i].Given)
	}
	if err == nil && ignored != nil {
		return nil, ignored
	}
	return cases, err
}

// checkGiven finds the fields in the records of a test that their tables would ignore, so that the test would pass on
// nulls. The records of a topic or a file often have more fields than its table declares, so there it reports only a
// name that resembles a column which the record lacks.
func checkGiven(j *Job, file string, c flowjob.Case) (faults flowjob.Faults) {
	if j.Compiled == nil {
		return nil
	}
	for _, t := range j.Compiled.Tables {
		var columns []string
		for _, f := range t.Schema.Fields {
			columns = append(columns, f.Name)
		}
		for _, fields := range givenFields(c, t.Name) {
			absent := namesNotIn(columns, fields)
			for _, name := range namesNotIn(fields, append([]string{record.KindField}, columns...)) {
				cure := "remove it, or use one of " + strings.Join(columns, ", ")
				if meant := dataflow.Misspelled(name, absent); meant != "" {
					cure = fmt.Sprintf("did you mean %q?", meant)
				} else if t.Syntax != nil {
					continue
				}
				text := fmt.Sprintf("given has the field %q, which is no column of %s: %s", name, t.Name, cure)
				if f := (flowjob.Fault{File: file, Line: c.Line, Column: 1, Text: text}); !slices.Contains(faults, f) {
					faults = append(faults, f)
				}
			}
		}
	}
	return faults
}

// namesNotIn returns the names that match none of the others, as fields match columns.
func namesNotIn(names, others []string) []string {
	known := map[string]bool{}
	for _, name := range others {
		known[cell.Fold(name)] = true
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return known[cell.Fold(name)] })
}

// givenFields returns the names of the fields of each JSON object that a test gives to a table.
func givenFields(c flowjob.Case, table string) (all [][]string) {
	for _, scan := range slices.Sorted(maps.Keys(c.Given)) {
		if streaming.TableOfScan(scan) != table {
			continue
		}
		for _, text := range c.Given[scan] {
			var fields map[string]json.RawMessage
			if json.Unmarshal(text, &fields) == nil {
				all = append(all, slices.Sorted(maps.Keys(fields)))
			}
		}
	}
	return all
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
func (h *header) Marks() []string { return nil }

// TestJob makes the job for tests. In place of each sink, an operator with the name of its table gets the changes.
func (j *Job) TestJob(params map[string]string) (spi.Job, error) { return j.TestJobAt(params, 0) }

// TestJobAt is TestJob with a current time in microseconds, unless that is 0.
func (j *Job) TestJobAt(params map[string]string, now int64) (spi.Job, error) {
	p := j.plan
	if now != 0 { // lowering then changes the plan, so it gets a copy
		encoded, err := p.Encode()
		if err == nil {
			p, err = plan.Decode(encoded, j.allFunctions().Bind(dialect.Kernels(), j.python))
		}
		if err != nil {
			return nil, err
		}
	}
	outputs, results := change.OutputsOf(p), []*plan.Node{}
	for _, o := range outputs {
		result := o.Inputs[0]
		if result.Mode == plan.Upsert && len(result.Inputs) == 1 { // it has dropped the retractions for the sink
			result = result.Inputs[0]
		}
		results = append(results, result)
	}
	return stream.Build(params, func(g *stream.Graph) error {
		options := j.lowering()
		options.Test, options.Now = true, now
		rows, err := exec.Build(g, change.Only(p, results...), options)
		if err != nil {
			return err
		}
		for i, o := range outputs {
			stream.Discard(stream.Map(rows[results[i]], o.Table, func(r exec.Row) exec.Row { return r }), o.Table+" end")
		}
		return nil
	})
}
