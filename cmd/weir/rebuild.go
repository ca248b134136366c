package main

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/rebuild"
	"github.com/weirstream/weir/rel/lower"
)

func (c *client) rebuildCommand() *cobra.Command {
	var dry, yes bool
	cmd := &cobra.Command{
		Use: "rebuild DATASET...", Short: "Recompute tables of a project and all that depend on them", Args: cobra.MinimumNArgs(1),
		Long: `Computes some tables again from the start of their inputs, with the code that the cluster runs, and then
their dependents. Each is computed beside the old table, and replaces its rows in one commit.

The command checks all steps before it changes anything. It refuses if an input no longer reaches back far
enough, or if an output is not a Delta table. If it is interrupted, the same command finishes the rebuild.`,
		Example: `  weir rebuild silver.orders --dry-run
  weir rebuild silver.orders --yes`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			plan, err := c.planRebuild(ctx, args)
			if err != nil {
				return err
			}
			if dry {
				return c.print(plan, plan.print)
			}
			plan.print(cmd.ErrOrStderr())
			if !yes && !plan.Resumed && !consents(cmd) {
				return errors.New("nothing was changed, because the plan replaces the rows of tables: read it, and give --yes to carry it out")
			}
			if err := c.runRebuild(ctx, plan); err != nil {
				return err
			}
			return c.print(plan, plan.printResult)
		},
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show and check the plan, and change nothing")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask before replacing the rows of the tables")
	return cmd
}

// A rebuildPlan is what weir rebuild does, and prints.
type rebuildPlan struct {
	Project   string          `json:"project"`
	Resumed   bool            `json:"resumed,omitempty"` // the same command has done the steps before these
	Steps     []rebuildStep   `json:"steps"`
	Followers []string        `json:"followers,omitempty"`
	Readers   []foreignReader `json:"append_only_readers,omitempty"`

	record api.Project
}

type rebuildStep struct {
	api.Rebuild
	Tasks []string `json:"tasks,omitempty"` // of a DAG, which run again
	Runs  []string `json:"runs,omitempty"`  // in which they do
	Done  bool     `json:"done"`
}

// A foreignReader is a job that is not rebuilt, and that cannot follow the replacement of a table.
type foreignReader struct {
	Job   dataflow.Pipeline `json:"job"`
	Table string            `json:"table"`
}

func (p *rebuildPlan) printResult(w io.Writer) {
	var rebuilt, pending []string
	for _, s := range p.Steps {
		if s.Done {
			rebuilt = append(rebuilt, s.Tables...)
		} else {
			pending = append(pending, s.Tables...)
		}
	}
	if rebuilt != nil {
		fmt.Fprintf(w, "rebuilt %s\n", strings.Join(rebuilt, ", "))
	}
	if pending != nil {
		fmt.Fprintf(w, "not rebuilt until the next run: %s\n", strings.Join(pending, ", "))
	}
}

func (p *rebuildPlan) print(w io.Writer) {
	if p.Resumed {
		fmt.Fprintln(w, "This finishes a rebuild that was interrupted.")
	}
	for i, s := range p.Steps {
		fmt.Fprintf(w, "%d. The %s %s rebuilds %s", i+1, s.Kind, s.Name, strings.Join(s.Tables, ", "))
		switch tasks := strings.Join(s.Tasks, ", "); {
		case s.Kind != api.DAGResource:
		case len(s.Runs) == 0:
			fmt.Fprint(w, " at its next run, because it has no run to repeat")
		case len(s.Runs) == 1:
			fmt.Fprintf(w, " by running %s again in the run %s", tasks, s.Runs[0])
		default:
			fmt.Fprintf(w, " by running %s again in its %d runs from %s to %s", tasks, len(s.Runs), s.Runs[0], s.Runs[len(s.Runs)-1])
		}
		fmt.Fprintln(w, ".")
	}
	for _, name := range p.Followers {
		fmt.Fprintf(w, "%s follows the replacement, and is not rebuilt.\n", name)
	}
	for _, r := range p.Readers {
		fmt.Fprintf(w, "The job %s is not part of this rebuild, and takes only the appends of %s: rebuild its tables afterwards, or run it with --fresh.\n", r.Job, r.Table)
	}
}

// planRebuild returns the checked plan for some datasets. It begins with the steps that earlier commands have left.
func (c *client) planRebuild(ctx context.Context, names []string) (*rebuildPlan, error) {
	record, datasets, err := c.projectOf(ctx, names)
	if err != nil {
		return nil, err
	}
	if record.State == api.Applying {
		return nil, fmt.Errorf("an apply of the project %s is running or was interrupted: let weir apply finish first", record.Name)
	}
	planned, err := rebuild.Of(&record, datasets)
	if err != nil {
		return nil, err
	}
	// The ids of the steps begin with a digest of the request, by which the same command knows its own.
	request := fmt.Sprintf("%.4x-", sha256.Sum256(fmt.Append(nil, datasets)))
	plan := &rebuildPlan{Project: record.Name, record: record}
	plan.Resumed = slices.ContainsFunc(record.Rebuilds, func(r api.Rebuild) bool { return strings.HasPrefix(r.ID, request) })
	for _, r := range record.Rebuilds {
		plan.Steps = append(plan.Steps, rebuildStep{Rebuild: r})
	}
	for _, r := range planned.Steps {
		if r.ID = request + rand.Text(); !plan.Resumed {
			plan.Steps = append(plan.Steps, rebuildStep{Rebuild: r})
		}
	}
	for _, d := range planned.Followers {
		plan.Followers = append(plan.Followers, d.String())
	}
	var errs []error
	for i := range plan.Steps {
		errs = append(errs, c.checkStep(ctx, plan, &plan.Steps[i]))
	}
	return plan, errors.Join(errs...)
}

// projectOf resolves the names of some datasets, and returns them in order with the record of the project that has them.
func (c *client) projectOf(ctx context.Context, names []string) (owner api.Project, datasets []api.Dataset, err error) {
	var all api.Projects
	err = c.api.AcrossLeaders(ctx, func() (err error) {
		all, err = c.api.Projects(ctx)
		return err
	})
	if err != nil {
		return owner, nil, orTooOld(err)
	}
	if len(all.Projects) == 0 {
		return owner, nil, errors.New("the cluster has no project, and only the tables of one can be rebuilt: run weir apply in the project's folder first")
	}
	var resources []api.Resource
	for _, p := range all.Projects {
		resources = append(resources, p.Resources...)
	}
	graph := lineage.NewGraph(resources)
	for _, name := range names {
		d, err := graph.Resolve(name)
		if err != nil {
			return owner, nil, err
		}
		i := slices.IndexFunc(all.Projects, func(p api.Project) bool { return lineage.NewGraph(p.Resources).Writers(d) != nil })
		switch {
		case i < 0:
			return owner, nil, fmt.Errorf("no job or task of a project writes %s: name the tables that are computed from it", d)
		case owner.Name != "" && owner.Name != all.Projects[i].Name:
			return owner, nil, fmt.Errorf("%s belongs to the project %s, and %s to %s: rebuild one project at a time", datasets[0], owner.Name, d, all.Projects[i].Name)
		}
		owner, datasets = all.Projects[i], append(datasets, d)
	}
	slices.SortFunc(datasets, api.Dataset.Compare)
	return owner, slices.Compact(datasets), nil
}

// checkStep returns why a step would be refused, and adds to the plan what the cluster says of it.
func (c *client) checkStep(ctx context.Context, plan *rebuildPlan, s *rebuildStep) error {
	if s.Kind == api.DAGResource {
		again, err := c.planRerun(ctx, s.Rebuild)
		s.Tasks = slices.Concat(again.tasks, again.behind)
		for _, run := range again.runs {
			s.Runs = append(s.Runs, run.ID)
		}
		return err
	}
	answer, err := c.startRebuild(ctx, s.Rebuild, nil, true)
	errs := []error{err}
	for _, r := range answer.Readers {
		reader := foreignReader{r.Pipeline, r.Table}
		if slices.ContainsFunc(plan.Steps, func(s rebuildStep) bool { return s.Kind == api.JobResource && s.Name == string(r.Pipeline) }) {
			errs = append(errs, c.checkReader(ctx, r))
		} else if !slices.Contains(plan.Readers, reader) {
			plan.Readers = append(plan.Readers, reader)
		}
	}
	return errors.Join(errs...)
}

// checkReader refuses a source that takes only appends and leads to a sink outside the lake. The record does not show
// that where a view of the same job lies between the two.
func (c *client) checkReader(ctx context.Context, r jobmanager.Reader) error {
	j, err := c.job(ctx, string(r.Pipeline))
	if err != nil {
		return err
	}
	g, reached := &j.Plan.Graph, map[dataflow.OperatorID]bool{r.Source: true}
	for _, op := range g.Operators { // in topological order
		for _, edge := range g.Out(op.Name) {
			reached[g.Edges[edge].To] = reached[g.Edges[edge].To] || reached[op.Name]
		}
		for _, d := range lineage.OfOperator(op, builtin.Connectors()) {
			if reached[op.Name] && op.Kind == dataflow.KindSink && !lower.IsQueue(&op) && d.Kind != api.TableDataset {
				return rebuild.CannotFollow(string(r.Pipeline), d.String(), r.Table)
			}
		}
	}
	return nil
}

// runRebuild does the steps of a plan. The project's record always has those that are not done.
func (c *client) runRebuild(ctx context.Context, plan *rebuildPlan) error {
	save := func(left []rebuildStep) (err error) {
		plan.record.Rebuilds = nil
		for _, s := range left {
			plan.record.Rebuilds = append(plan.record.Rebuilds, s.Rebuild)
		}
		plan.record, err = c.api.PutProject(ctx, plan.record)
		return err
	}
	if err := save(plan.Steps); err != nil {
		return err
	}
	for i := range plan.Steps {
		s := &plan.Steps[i]
		err := c.rebuild(ctx, s.Rebuild, nil, false)
		if err == nil {
			err = save(plan.Steps[i+1:])
		}
		if err != nil {
			return fmt.Errorf("rebuilding %s: %w; the same command or weir apply finishes the rebuild", strings.Join(s.Tables, ", "), err)
		}
		if s.Kind == api.DAGResource && len(s.Runs) == 0 {
			c.said.Linef("%s keeps its old rows until the DAG %s runs: weir dag run %[2]s starts it now", strings.Join(s.Tables, ", "), s.Name)
			continue
		}
		s.Done = true
		c.said.Linef("replaced %s", strings.Join(s.Tables, ", "))
	}
	return nil
}
