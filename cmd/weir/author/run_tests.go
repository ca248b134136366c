package author

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/dag"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/flow/flowtest"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
)

func testCommand() *cobra.Command {
	x := examiner{allowUnplanned: true}
	cmd := &cobra.Command{
		Use: "test [FILE | DIR | JOB]...", Short: "Run the tests of a project or of single jobs, or a DAG once",
		Long: `Runs the tests that flows define under tests. Each test feeds its records through the flow's steps
and compares the output with the expected rows. The tests of JOB.sql are in JOB.test.yaml, and
compare the rows that its views have at the end. It needs no cluster, broker or database.

For the folder of a Go job, it runs go test. A folder with flows or SQL jobs stands for those.
Without an argument, it runs all tests of the project. A DAG is run only if you name its file. Its
tasks really execute, with an empty lake unless --lake names one. No alerts are sent.`,
		Example: `  weir test
  weir test gold.revenue
  weir test nightly.yaml --day 2026-01-31
  weir test revenue.sql --param region=north
  weir test flows -o json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := x.start(cmd, args, nil); err != nil {
				return err
			}
			found, done, err := x.findInProject()
			if err != nil {
				return err
			}
			defer done()
			for _, flag := range []string{"dag", "day", "conf"} {
				if cmd.Flags().Changed(flag) && !slices.ContainsFunc(args, isDAGFile) {
					return fmt.Errorf("--%s applies to the run of a DAG: name the DAG's file", flag)
				}
			}
			found.NameScripts(cmd.ErrOrStderr())
			if found.IsProject { // its DAGs are valid, and are not to be run
				found.Files = slices.DeleteFunc(found.Files, func(path string) bool { return x.jobs.Project.JobAt(path) == nil })
			}
			return x.test(cmd.Context(), found.Files)
		},
	}
	x.addFlags(cmd)
	x.dagRun.AddRunFlags(cmd)
	return cmd
}

func isDAGFile(path string) bool {
	kind := kindToExamine(path)
	return kind == source.DAGFile || kind == source.PythonFile
}

// A testResult is about one test, or about a whole file if it has no name.
type testResult struct {
	File    string `json:"file"`
	Name    string `json:"name,omitempty"`
	Line    int    `json:"line,omitempty"`
	Status  string `json:"status"` // testPassed, testFailed or noTests
	Message string `json:"message,omitempty"`
}

const testPassed, testFailed, noTests = "ok", "failed", "none"

func (r testResult) print(w io.Writer) {
	what := r.File
	switch {
	case r.Line > 0 && r.Status == testFailed:
		what = fmt.Sprintf("%s (%s:%d)", r.Name, r.File, r.Line)
	case r.Name != "":
		what = r.Name
	}
	switch {
	case r.Status == testPassed:
		fmt.Fprintf(w, "ok    %s\n", what)
	case r.Status == noTests:
		fmt.Fprintf(w, "none  %s has no tests\n", what)
	case r.Message == "":
		fmt.Fprintf(w, "FAIL  %s has no tests\n", what)
	default:
		fmt.Fprintf(w, "FAIL  %s\n      %s\n", what, strings.ReplaceAll(r.Message, "\n", "\n      "))
	}
}

// test runs the tests of files and prints the results. A file without tests is a failure only if it is named.
func (x *examiner) test(ctx context.Context, files []string) error {
	all, out := []testResult{}, x.cmd.OutOrStdout()
	for _, path := range files {
		results, err := x.testFile(ctx, path)
		alone := len(files) == 1 && x.format != "json"
		switch {
		case err != nil && (alone || ctx.Err() != nil):
			return err
		case err != nil:
			results = []testResult{{File: path, Status: testFailed, Message: err.Error()}}
		case len(results) > 0:
		case !slices.Contains(x.named, path):
			results = []testResult{{File: path, Status: noTests}}
		case alone:
			return fmt.Errorf("%s has no tests: %s", path, howToTest(path))
		case x.format == "json":
			results = []testResult{{File: path, Status: testFailed, Message: "it has no tests: " + howToTest(path)}}
		default:
			results = []testResult{{File: path, Status: testFailed}}
		}
		if all = append(all, results...); x.format != "json" {
			for _, r := range results {
				r.print(out)
			}
		}
	}
	x.warnUnused()
	if x.format == "json" {
		if err := cli.PrintJSON(out, all); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(all, func(r testResult) bool { return r.Status == testFailed }) {
		return cli.ExitError{Code: 1}
	}
	return nil
}

func howToTest(path string) string {
	switch kindToExamine(path) {
	case source.SQLJobFile:
		return fmt.Sprintf("write them into %s, as tests: [{given: {TABLE: [...]}, expect: {VIEW: [...]}}]", sqljob.TestFile(path))
	case source.SQLFile:
		return "a batch script cannot have any, but weir check checks its syntax"
	case source.GoFolder:
		return "add a file whose name ends in _test.go"
	case source.PackFile, source.GoPackFile:
		return "test the file or the folder that it was built from"
	default:
		return "add tests: [{given: [...], expect: [...]}]"
	}
}

func (x *examiner) testFile(ctx context.Context, path string) ([]testResult, error) {
	switch x.kindOf(path) {
	case source.DAGFile, source.PythonFile:
		return x.testDAG(ctx, path)
	case source.GoFolder:
		return goTest(ctx, path)
	case source.GoPackFile:
		return nil, nil
	case source.SQLFile:
		_, err := readScript(path)
		return nil, err
	default: // its reader names any other kind
		return x.testJob(ctx, path)
	}
}

func (x *examiner) testJob(ctx context.Context, path string) (all []testResult, err error) {
	d, err := x.job(ctx, path)
	if _, missing := os.Stat(sqljob.TestFile(path)); missing != nil && errors.As(err, new(*sqljob.UnavailableError)) {
		return nil, nil // only a test would need what this machine lacks
	}
	if err != nil {
		return nil, err
	}
	return runCases(d, path, x.jobs.Params)
}

func runCases(d jobfile.Definition, path string, params map[string]string) (all []testResult, err error) {
	if jobfile.RunsSQL(path) {
		path = sqljob.TestFile(path)
	}
	results, err := flowtest.RunJob(jobWithParams{d, d.Given(params)})
	for _, r := range results {
		status := testPassed
		if r.Says != "" {
			status = testFailed
		}
		all = append(all, testResult{path, r.Name, r.Line, status, r.Says})
	}
	return all, err
}

// A jobWithParams gives its tests values for the parameters that they do not set themselves.
type jobWithParams struct {
	jobfile.Definition
	params map[string]string
}

func (j jobWithParams) Cases() ([]flow.Case, error) {
	cases, err := j.Definition.Cases()
	if _, isSQL := j.Definition.(*sqljob.Job); isSQL { // its plan has the values
		return cases, err
	}
	for i := range cases {
		params := map[string]string{}
		maps.Copy(params, j.params)
		maps.Copy(params, cases[i].Params)
		cases[i].Params = params
	}
	return cases, err
}

// testDAG runs a DAG once, but only if its file is named, because its tasks have effects.
func (x *examiner) testDAG(ctx context.Context, path string) ([]testResult, error) {
	if !slices.Contains(x.named, path) {
		return nil, nil
	}
	t := x.dagRun
	t.DAGs, t.Params = x.dags, x.params
	t.Lake, t.Secrets = x.cmd.Flag("lake").Value.String(), target.Find(x.cmd, ".").SecretsDir()
	x.use(x.params) // the DAG refuses those that it does not have
	name, _, err := t.Run(ctx, path, dag.LogsOf(x.cmd, x.format))
	return []testResult{{File: path, Name: name, Status: testPassed}}, err
}

// goTest runs the tests of the Go package in a folder.
func goTest(ctx context.Context, dir string) ([]testResult, error) {
	entries, err := os.ReadDir(dir)
	if !slices.ContainsFunc(entries, func(e os.DirEntry) bool { return strings.HasSuffix(e.Name(), "_test.go") }) {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, "go", "test", ".")
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if errors.As(err, new(*exec.ExitError)) {
		return []testResult{{File: dir, Status: testFailed, Message: fmt.Sprintf("%sgo test: %v", out, err)}}, nil
	}
	return []testResult{{File: dir, Status: testPassed}}, err
}
