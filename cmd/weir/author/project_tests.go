package author

import (
	"context"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/review"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
)

// testsTimeout is how long the tests of a project may take. The first test of a Go job compiles for minutes.
const testsTimeout = 20 * time.Minute

// FailedTests runs the tests of a project whose plan deploys other code. A plan that only starts a stopped job again
// needs none. The tests of a Go job, and all tests under --select, run only if the plan has a step for their job.
func FailedTests(
	ctx context.Context, p *project.Project, plan *project.Plan, lake streaming.Lake,
) (failed []review.FailedTest) {
	deploys := func(s *project.Step) bool {
		return (s.Kind == api.JobResource || s.Kind == api.DAGResource) && s.Action != project.Start && s.Action != project.Adopt
	}
	if !slices.ContainsFunc(plan.Steps, deploys) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, testsTimeout)
	defer cancel()
	for _, path := range p.FilesBelow(p.Config.Dir) {
		j := p.JobAt(path)
		changes := func(s *project.Step) bool { return s.File == j.File }
		if j == nil || j.Definition == nil && j.Pack == j.Path ||
			(j.Definition == nil || p.Select != nil) && !slices.ContainsFunc(plan.Steps, changes) {
			continue
		}
		if writesOutside(j) {
			plan.Warnings = append(plan.Warnings, "the tests of "+j.File+" are not run, because they would send requests "+
				"that may write: run them with weir test")
			continue
		}
		done := make(chan []testResult, 1)
		go func() { // a test cannot be interrupted, so one that hangs ends with the process
			results, err := testInProject(ctx, p, j, lake)
			if err != nil {
				results = []testResult{{Status: testFailed, Message: err.Error()}}
			}
			done <- results
		}()
		select {
		case <-ctx.Done():
			return append(failed, review.FailedTest{File: j.File, Message: "the tests did not finish in time: run weir test"})
		case results := <-done:
			for _, r := range results {
				if r.Status == testFailed {
					failed = append(failed, review.FailedTest{File: j.File, Name: r.Name, Message: r.Message})
				}
			}
		}
	}
	return failed
}

// writesOutside reports whether a job has tests, and a request step that may change something on its server.
func writesOutside(j *project.Job) bool {
	if j.Definition == nil {
		return false
	}
	cases, _ := j.Definition.Cases() // running them reports a mistake
	p, err := j.Definition.Plan(j.Params)
	return err == nil && len(cases) > 0 && slices.ContainsFunc(p.Nodes, func(n *plan.Node) bool {
		lookup, ok := n.Op.(plan.Lookup)
		return ok && lookup.Request != nil && !lookup.Request.Safe()
	})
}

// testInProject uses the parameters of the environment dev, as weir test does. Others may name production systems.
func testInProject(ctx context.Context, p *project.Project, j *project.Job, lake streaming.Lake) ([]testResult, error) {
	d := j.Definition
	if d == nil {
		return goTest(ctx, j.Path)
	}
	o := p.CompileOptions(lake)
	o.Params = map[string]string{}
	for name, value := range p.Config.Environments[config.Dev].Parameters {
		o.Params[name] = value.Value
	}
	_, err := os.Stat(sqljob.TestFile(j.Path))
	if err == nil && jobfile.RunsSQL(j.Path) && !maps.Equal(j.Params, d.Given(o.Params)) { // its plan has the values
		o.Files = sqljob.SampleFiles(ctx, d.Connectors(), p.Config.Dir)
		if d, err = jobfile.Compile(ctx, d.Connectors(), j.Path, d.Source(), o); err != nil {
			return nil, err
		}
	}
	return runCases(d, j.Path, o.Params)
}
