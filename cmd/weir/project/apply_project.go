package project

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/deploy"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/project/config"
)

// applyOptions is what the command line of weir apply says of a project.
type applyOptions struct {
	params   map[string]string
	dry, yes bool
	keyFile  string

	loseHistory        []string
	fromLastCheckpoint bool
}

// chooseProject returns the project that weir apply is for, or nil, and locates its cluster. dir may be empty.
func chooseProject(cmd *cobra.Command, c *client.Conn, dir string) (*config.Config, error) {
	top, found := config.Locate(cmp.Or(dir, "."))
	switch flags := cmd.Flags(); {
	case !found && dir == "":
		return nil, fmt.Errorf("this folder is not in a project, which has a %s: name a folder, or create a project with weir init", config.FileName)
	case !found && flags.Changed("sign"):
		return nil, fmt.Errorf("--sign is for a project, and %s has no %s", dir, config.FileName)
	case !found:
		return nil, nil
	case dir != "" && !config.IsProject(dir):
		return nil, fmt.Errorf("%s is part of the project in %s, which is applied as a whole: run weir apply %[2]s", dir, top)
	case flags.Changed("forget") || flags.Changed("parallelism"):
		return nil, fmt.Errorf("a project has its parameters and the parallelism of its jobs in %s: remove --forget and --parallelism", config.FileName)
	}
	if err := c.Locate(cmd, top); err != nil {
		return nil, err
	}
	return config.Read(top)
}

// applyProject is weir apply for a project.
func applyProject(cmd *cobra.Command, c *client.Conn, cfg *config.Config, o applyOptions) error {
	ctx, stderr := cmd.Context(), cmd.ErrOrStderr()
	reader := source.ProjectReader{
		Env: c.Target.Env, Params: o.params, Lake: c.Lake, KeyFile: o.keyFile,
		Secrets: c.Target.SecretsDir(), SecretFile: c.Target.Keys.Secret, SkipBroken: true, Stderr: stderr,
	}
	p, remove, err := reader.Load(ctx, cfg)
	if err != nil {
		return err
	}
	defer remove()
	source.PrintWarnings(stderr, p)
	p.LoseHistory, p.FromLastCheckpoint = o.loseHistory, o.fromLastCheckpoint
	plan, err := deploy.PlanProject(ctx, c, p, o.keyFile)
	if err != nil {
		return err
	}
	asText := c.Format != "json"
	if asText {
		if err := c.Print(plan, func(w io.Writer) { printProjectPlan(w, plan, c.API.Address()) }); err != nil {
			return err
		}
	}
	switch {
	case len(plan.Refused()) > 0:
		err = fmt.Errorf("%d of %d steps are refused, so nothing was changed", len(plan.Refused()), len(plan.Steps))
	case o.dry:
	case len(plan.Destructive()) > 0 && !o.yes && !cli.Consents(cmd):
		err = errors.New("nothing was changed, because the plan loses something: read it, and give --yes to apply it")
	default:
		err = plan.Apply(ctx, deploy.VersionOf(ctx, cfg), func(s *project.Step) { c.Progress.Linef("%s", deploy.OutcomeOf(s)) })
	}
	if p.Broken != nil {
		err = errors.Join(err, fmt.Errorf("these Airflow files are left out, and their DAGs stay as they were:\n%s", p.Broken.Error()))
	}
	if !asText {
		err = errors.Join(err, c.Print(plan, nil))
	}
	return err
}

func printProjectPlan(w io.Writer, p *project.Plan, address string) {
	defer printCost(w, p.Cost)
	defer printIntervals(w, p)
	if len(p.Steps) == 0 {
		fmt.Fprintf(w, "%s is up to date in %s at %s\n", p.Project, p.Environment, address)
		return
	}
	fmt.Fprintf(w, "The plan for %s in %s at %s:\n", p.Project, p.Environment, address)
	for _, s := range p.Steps {
		fmt.Fprintf(w, "%-8s %-7s %s (%s)\n", s.Action, s.Kind, deploy.NameOfStep(s), s.File)
		for _, line := range notesOf(s) {
			fmt.Fprintf(w, "    %s\n", strings.ReplaceAll(line, "\n", "\n    "))
		}
	}
}

// printIntervals shows what the freshness goals of a project lead to.
func printIntervals(w io.Writer, p *project.Plan) {
	if p.Freshness != nil {
		fmt.Fprintln(w, "\nJOB\tCHECKPOINT INTERVAL\tFOR\tGOAL\tEXPECTED LAG")
	}
	for _, c := range p.Freshness {
		interval := c.Interval.String()
		if c.Explicit {
			interval += " (explicit)"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%v\t%v\n", c.Job, interval, c.For, c.Goal, c.Lag)
	}
}

func notesOf(s *project.Step) []string {
	notes := slices.Clone(s.Details)
	for _, lost := range s.Loses {
		notes = append(notes, "needs consent: "+lost)
	}
	if s.Refused != "" {
		notes = append(notes, "refused: "+s.Refused)
	}
	return notes
}
