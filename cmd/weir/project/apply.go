package project

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/deploy"
	"github.com/weirstream/weir/cmd/weir/review"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/job"
	"github.com/weirstream/weir/project"
	planner "github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
)

// upgrades is how the JSON output names an upgrade. Scripts depend on the value.
const upgrades = "go on"

// A change is what weir apply does with one flow or SQL job.
type change struct {
	File    string              `json:"file"`
	Flow    string              `json:"flow"`
	Does    string              `json:"does"` // start, upgrades, nothing, refused or failed
	Why     string              `json:"why,omitempty"`
	Preview *jobmanager.Preview `json:"state,omitempty"`

	flow   jobfile.Definition
	params map[string]string // that the command gives it
}

func applyCommand(c *client.Conn) *cobra.Command {
	var o applyOptions
	req := jobmanager.Request{}
	cmd := &cobra.Command{
		Use: "apply [DIR] [-- KEY=VALUE ...]", Short: "Deploy a project, or the flows and SQL jobs in a folder",
		Long: `Compares a project with what its cluster runs, shows the plan, and applies it in the order of the
dependencies. DIR is the project's folder, by default the one that the current folder is in. --env
names the environment. Failing tests stop it. A step that stops a job needs a confirmation or --yes.
One that loses state or rows, or sends rows again, needs its datasets in --accept or --lose-history.

The cluster carries out the plan, and the command only watches, so the apply goes on if the command
or the leader is killed. --cancel ends it, and a new apply supersedes it.

In a folder that is not a project, it starts the flows and SQL jobs that are not running, and upgrades
those that have changed. One that is invalid, would lose state or fails to start does not affect the
others. DAGs and other files are named and skipped, and nothing is removed. An omitted parameter
then keeps the value that it was last given, unless --forget names it.`,
		Example: `  weir apply --env prod --dry-run
  weir apply --env prod --dry-run --diff -o markdown
  weir apply --env prod
  weir apply --env prod --revision previous
  weir apply --env prod --select silver.orders+
  weir apply flows --param region=north`,
		RunE: func(cmd *cobra.Command, args []string) error {
			dir := ""
			if len(args) > 0 && cmd.ArgsLenAtDash() != 0 {
				dir, args = args[0], args[1:]
			}
			params, err := cli.Params(cmd, args)
			if err != nil {
				return err
			}
			cfg, err := chooseProject(cmd, c, dir)
			if err != nil {
				return err
			}
			if cfg != nil || o.revision != "" || o.cancel {
				o.params, o.fromLastCheckpoint = params, req.FromLastCheckpoint
				return o.run(cmd, c, cfg)
			}
			all, err := jobsIn(cmd.Context(), deploy.New(c).Compiler(cmd.ErrOrStderr()).With(params), dir)
			if err != nil {
				return err
			}
			if err := c.Reach(cmd.Context()); err != nil {
				return err
			}
			for _, name := range slices.Sorted(maps.Keys(params)) {
				if !slices.ContainsFunc(all, func(x change) bool { _, has := x.params[name]; return has || x.flow == nil }) {
					fmt.Fprintf(cmd.ErrOrStderr(), "warning: no flow in %s has a parameter %q, so its value is not used\n", dir, name)
				}
			}
			req.Params, req.LoseHistory = params, o.loseHistory
			if err := applyFolder(cmd, c, all, req, o.dry); err != nil {
				return err
			}
			bad := 0
			for _, x := range all {
				if x.Does == "refused" || x.Does == "failed" {
					bad++
				}
			}
			err = c.Print(all, func(w io.Writer) {
				fmt.Fprintln(w, "FILE\tFLOW\tDOES\tWHY")
				for _, x := range all {
					does, why := x.Does, x.Why
					if does == upgrades {
						does = "upgrade"
					}
					if x.flow != nil { // else it has a mistake a line
						why = cli.FirstLine(why)
					}
					fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", x.File, cmp.Or(x.Flow, "-"), does, strings.ReplaceAll(cmp.Or(why, "-"), "\n", "\n\t\t\t"))
				}
			})
			if err == nil && bad > 0 {
				return fmt.Errorf("%d of %d flows were not applied: the column WHY gives the reasons", bad, len(all))
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&o.dry, "dry-run", false, "show what would change, and change nothing")
	o.addReviewFlags(cmd, c)
	cmd.Flags().BoolVarP(&o.yes, "yes", "y", false, "do not ask before a step that stops a job or rewrites a table")
	cmd.Flags().StringVar(&o.keyFile, "sign", "", "sign a project's jobs and DAGs with the private key in this file, created by weir key new")
	cmd.Flags().StringSliceVar(&o.selection, "select", nil,
		"apply only these datasets, jobs, DAGs or files of a project; +NAME adds all upstream, NAME+ all downstream")
	cli.AddParams(cmd, "the jobs and DAGs")
	cmd.Flags().StringSliceVar(&req.Forget, "forget", nil, deploy.ForgetUsage)
	cli.AddFromLastCheckpoint(cmd.Flags(), &req.FromLastCheckpoint)
	cli.AddParallelism(cmd.Flags(), &req.Parallelism, &req.Options.Autoscale, 1,
		"default parallelism of the flows that are started")
	deploy.AddLoseHistory(cmd, &o.loseHistory)
	return cmd
}

// jobsIn reads the flows and SQL jobs below a folder. Those with a mistake are refused already.
func jobsIn(ctx context.Context, reader source.Compiler, dir string) (all []change, err error) {
	found, err := source.FindJobs(dir)
	found.NameScripts(reader.Stderr)
	for _, path := range found.Others {
		fmt.Fprintf(reader.Stderr, "skipped: %v; only a project, which has a weir.yaml, is applied whole\n", source.NotAFlow(path))
	}
	files, by := found.Files, map[string]int{}
	for i, path := range files {
		f, err := reader.Read(ctx, path)
		if err != nil {
			all = append(all, change{File: path, Does: "refused", Why: err.Error()})
			continue
		}
		x := change{File: path, Flow: f.Pipeline(), flow: f, params: f.Given(reader.Params)}
		if first, ok := by[f.Pipeline()]; ok {
			x.Does, x.Why = "refused", fmt.Sprintf("%s and %s are both named %s", files[first], path, f.Pipeline())
			all[first].Does, all[first].Why = x.Does, x.Why
		} else {
			by[f.Pipeline()] = i
		}
		all = append(all, x)
	}
	return all, err
}

// applyFolder plans the changes that are not refused already, and applies them unless dry.
func applyFolder(cmd *cobra.Command, c *client.Conn, all []change, given api.JobRequest, dry bool) error {
	ctx, files := cmd.Context(), map[string]jobfile.Definition{}
	for _, x := range all {
		if x.Does == "" {
			files[x.File] = x.flow
		}
	}
	plan, err := deploy.PlanFolder(ctx, c, files, given)
	if err != nil {
		return err
	}
	var steps []*project.FolderStep
	var rebuilt []string
	for i := range all {
		x, s := &all[i], plan.Steps[all[i].File]
		if s == nil {
			continue
		}
		x.describe(s)
		for _, output := range cmp.Or(s.Preview, new(api.Preview)).Changes {
			if output.Way == api.WayRebuild || output.Way == api.WayLoseHistory {
				rebuilt = append(rebuilt, output.Name)
			}
		}
		if s.Preview != nil && c.Format != "json" { // scripts read the table on the standard output
			(&review.Page{W: cmd.ErrOrStderr()}).Datasets(s.Preview.Changes)
		}
		switch scheduled := onlyScheduled(x.flow); {
		case dry || s.Action == "" || s.Refused != "":
		case scheduled != nil:
			x.Why = "it has only scheduled views, whose DAGs are submitted"
			x.fail(deploy.ScheduleViews(ctx, c, scheduled))
		default:
			deploy.Warn(cmd.ErrOrStderr(), x.flow)
			steps = append(steps, s)
		}
	}
	if !slices.ContainsFunc(all, func(x change) bool { return x.Does == "start" }) { // a start has no preview
		warnOfUnneededConsent(cmd, given.LoseHistory, rebuilt)
	}
	if err := plan.Apply(ctx, steps); err != nil {
		return err
	}
	for i, x := range all {
		if s := plan.Steps[x.File]; s != nil && s.Failed != "" {
			all[i].fail(errors.New(s.Failed))
		} else if s != nil && s.Done {
			all[i].fail(deploy.New(c).Reschedule(ctx, x.File, x.Flow))
		}
	}
	return nil
}

// onlyScheduled returns the scheduled views of a file that has no job beside them.
func onlyScheduled(d jobfile.Definition) (all []sqljob.Refresh) {
	if j, ok := d.(*sqljob.Job); ok && len(j.Compiled.Plan.Nodes) == 0 {
		all, _ = j.Refreshes(j.Name) // its mistakes were reported when it was read
	}
	return all
}

func (x *change) fail(err error) {
	if err != nil {
		x.Does, x.Why = "failed", err.Error()
	}
}

// describe puts a step into the words that scripts know.
func (x *change) describe(s *project.FolderStep) {
	x.Preview = s.Preview
	loses := func(f job.Fate) bool { return f.Fate == job.Dropped || len(f.Dropped) > 0 }
	rebuilds := func(f jobmanager.NodeFate) bool { return f.Fate == planner.Rebuilt }
	switch {
	case s.Action == project.Start && s.Refused != "":
		x.Does, x.Why = "refused", s.Refused
	case s.Action == project.Start:
		x.Does, x.Why = "start", "it is not running"
	case s.Action == "":
		x.Does, x.Why = "nothing", "the running version matches the file"
	case s.Refused == "" && slices.ContainsFunc(s.Preview.Nodes, rebuilds):
		x.Does, x.Why = upgrades, "another version is running, beside which the changed views are rebuilt"
	case s.Refused == "":
		x.Does, x.Why = upgrades, "another version is running, whose state the new one takes over"
	case slices.ContainsFunc(s.Preview.States, loses):
		const text = "it would lose state, which only weir upgrade %s %s --allow-non-restored-state accepts: %s"
		x.Does, x.Why = "refused", fmt.Sprintf(text, x.Flow, x.File, s.Refused)
	default:
		x.Does, x.Why = "refused", s.Refused
	}
	// A value that overrides the file is never kept without a word.
	if kept := deploy.KeptParameters(x.flow.Given(s.Params), x.flow.Parameters(x.params)); kept != "" && s.Refused == "" {
		x.Why += "; it " + kept
	}
}
