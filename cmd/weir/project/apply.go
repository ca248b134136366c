package project

import (
	"cmp"
	"context"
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
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/job"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/taskmanager/pack"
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
	forget []string          // parameters whose earlier values it discards
	lose   []string          // tables that may lose their history
	job    string            // the id of the one that was started; "": none
}

func applyCommand(c *client.Conn) *cobra.Command {
	var o applyOptions
	req := jobmanager.Request{}
	cmd := &cobra.Command{
		Use: "apply [DIR] [-- KEY=VALUE ...]", Short: "Deploy a project, or the flows and SQL jobs in a folder",
		Long: `Compares a project with what its cluster runs, shows the plan, and applies it in the order of the
dependencies. DIR is the project's folder, by default the one that the current folder is in. --env
names the environment. A step that loses state or stops a job needs consent. An apply that was
interrupted is finished by running it again.

In a folder that is not a project, it starts the flows and SQL jobs that are not running, and upgrades
those that have changed. One that is invalid, would lose state or fails to start does not affect the
others. DAGs and other files are named and skipped, and nothing is removed. An omitted parameter
then keeps the value that it was last given, unless --forget names it.`,
		Example: `  weir apply --env prod --dry-run
  weir apply --env prod --dry-run --diff -o markdown
  weir apply --env prod
  weir apply --env prod --revision previous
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
			if cfg != nil || o.revision != "" {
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
			for i := range all {
				x := &all[i]
				x.forget, x.lose = slices.Clone(req.Forget), o.loseHistory
				if x.Does == "" {
					compare(cmd, c, x)
				}
				if !o.dry {
					if err := applyChange(cmd, c, x, req); err != nil {
						x.Does, x.Why = "failed", err.Error()
					}
				}
			}
			bad := 0
			for i := range all { // they start at the same time
				x := &all[i]
				if x.job != "" {
					if _, err := deploy.AwaitRunning(cmd.Context(), c, x.job); err != nil {
						x.Does, x.Why = "failed", err.Error()
					}
				}
				if err := cmd.Context().Err(); err != nil {
					return err
				}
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
	cmd.Flags().BoolVarP(&o.yes, "yes", "y", false, "consent to the steps of a project's plan that lose state or stop a job")
	cmd.Flags().StringVar(&o.keyFile, "sign", "", "sign a project's jobs and DAGs with the private key in this file, created by weir key new")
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

// compare finds out what is to be done with a flow.
func compare(cmd *cobra.Command, c *client.Conn, x *change) {
	listed, err := c.API.Jobs(cmd.Context())
	if err != nil {
		x.Does, x.Why = "failed", err.Error()
		return
	}
	var j *jobmanager.Info // the flow's live job, or else its last
	for i := range listed.Jobs {
		if string(listed.Jobs[i].Pipeline) == x.Flow && (j == nil || j.Phase.Terminal()) {
			j = &listed.Jobs[i].JobInfo
		}
	}
	if j == nil {
		x.Does, x.Why = "start", "it is not running"
		return
	}
	x.forget = slices.DeleteFunc(x.forget, func(name string) bool { _, had := j.Params[name]; return !had })
	params := map[string]string{}
	maps.Copy(params, j.Params)
	maps.DeleteFunc(params, func(name, _ string) bool { return slices.Contains(x.forget, name) })
	maps.Copy(params, x.params)
	defer func() { // a value that overrides the file is never kept without a word
		if kept := deploy.KeptParameters(x.flow.Given(params), x.flow.Parameters(x.params)); kept != "" && x.Does != "refused" {
			x.Why += "; it " + kept
		}
	}()
	switch {
	case j.Phase.Terminal():
		x.Does, x.Why = "start", "it is not running"
		return
	case maps.Equal(j.Params, params) && runsAlready(cmd.Context(), c, j, x.flow):
		x.Does, x.Why = "nothing", "the running version matches the file"
		return
	}
	req := api.JobRequest{Params: x.flow.Given(params), Forget: x.forget, LoseHistory: x.lose}
	p, err := deploy.New(c).Preview(cmd.Context(), io.Discard, x.Flow, x.File, req)
	if err != nil {
		p.Refused = err.Error()
	}
	x.Preview = &p
	loses := slices.ContainsFunc(p.States, func(f job.Fate) bool { return f.Fate == job.Dropped || len(f.Dropped) > 0 })
	rebuilds := slices.ContainsFunc(p.Nodes, func(f jobmanager.NodeFate) bool { return f.Fate == sqljob.Rebuilt })
	switch {
	case p.Refused == "" && rebuilds:
		x.Does, x.Why = upgrades, "another version is running, beside which the changed views are rebuilt"
	case p.Refused == "":
		x.Does, x.Why = upgrades, "another version is running, whose state the new one takes over"
	case loses:
		x.Does, x.Why = "refused", fmt.Sprintf("it would lose state, which only weir upgrade %s %s --allow-non-restored-state accepts: %s", x.Flow, x.File, p.Refused)
	default:
		x.Does, x.Why = "refused", p.Refused
	}
}

// runsAlready reports whether a job runs what the user has written. The pack of an SQL job also depends on its past.
func runsAlready(ctx context.Context, c *client.Conn, j *jobmanager.Info, d jobfile.Definition) bool {
	if j.Pack == pack.Sum(d.Text()) {
		return true
	}
	stored, err := c.API.Flow(ctx, string(j.ID))
	if err != nil {
		return false // the preview reports what is wrong
	}
	running, err := jobfile.Open(builtin.Connectors(), d.Pipeline(), stored.Text)
	return err == nil && jobfile.Same(running, d)
}

// applyChange does what compare found.
func applyChange(cmd *cobra.Command, c *client.Conn, x *change, req jobmanager.Request) error {
	ctx, session := cmd.Context(), deploy.New(c)
	switch x.Does {
	case "start":
		req.Params, req.Forget, req.LoseHistory = x.params, x.forget, x.lose
		refreshes, hasJob, err := session.Compiler(io.Discard).With(x.params).Refreshes(ctx, x.File, x.Flow)
		if err != nil {
			return err
		}
		if !hasJob {
			x.Why = "it has only scheduled views, whose DAGs are submitted"
			return deploy.ScheduleViews(ctx, c, refreshes)
		}
		if x.job, err = session.Submit(ctx, cmd.ErrOrStderr(), x.File, req); err != nil {
			return err
		}
		return session.Reschedule(ctx, x.File, x.job)
	case upgrades:
		req = api.JobRequest{
			Params: x.params, Forget: x.forget, LoseHistory: x.lose, FromLastCheckpoint: req.FromLastCheckpoint,
		}
		made, err := session.Upgrade(ctx, cmd.ErrOrStderr(), x.Flow, x.File, req)
		if err != nil {
			return err
		}
		return session.Reschedule(ctx, x.File, string(made.Job))
	}
	return nil
}
