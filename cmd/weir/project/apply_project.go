package project

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/author"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/deploy"
	"github.com/weirstream/weir/cmd/weir/review"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/internal/memtune"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/project/advice"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/sqljob"
)

// applyOptions is what the command line of weir apply says of a project.
type applyOptions struct {
	params   map[string]string
	dry, yes bool
	cancel   bool

	superseded bool // this command has cancelled a running apply

	keyFile string

	selection          []string
	loseHistory        []string
	accept             []string
	fromLastCheckpoint bool

	diff              bool
	revision, project string
	restored          *project.Restored // of that revision, once it is read
}

func (o *applyOptions) addReviewFlags(cmd *cobra.Command, c *client.Conn) {
	f := cmd.Flags()
	f.BoolVar(&o.diff, "diff", false, "with --dry-run, compute the changed views in batch, and show how their rows differ")
	f.StringVar(&o.revision, "revision", "",
		"go back to the stored files of an earlier apply: previous, or a number from weir status --history")
	f.StringVar(&o.project, "project", "",
		"with --revision or --cancel, the name of the project, instead of that of the folder")
	f.StringSliceVar(&o.accept, "accept", nil,
		"datasets that may get a new exception, lose state or rows, or get rows again, as the plan says")
	f.BoolVar(&o.cancel, "cancel", false, "end the apply that the cluster is running, and undo nothing")
	cli.AddFormatWith(cmd, &c.Format, review.Markdown, "a pull request")
}

// run applies a project or one of its revisions. cfg may be nil for the latter.
func (o applyOptions) run(cmd *cobra.Command, c *client.Conn, cfg *config.Config) (err error) {
	switch {
	case o.cancel && (o.dry || o.revision != "" || o.selection != nil):
		return errors.New("--cancel ends the whole apply that is running: remove --dry-run, --revision and --select")
	case o.cancel:
		err = cancelApply(cmd, c, cfg, o.project)
	case o.diff && !o.dry:
		return errors.New("--diff shows the rows before anything is deployed: add --dry-run")
	case o.revision == "":
		err = applyProject(cmd, c, cfg, o)
	case len(o.params) > 0:
		return errors.New("a revision has its own parameters: remove --param, or apply a checkout")
	default:
		err = applyRevision(cmd, c, cfg, o)
	}
	return advice.Context{Environment: c.Target.Env}.AdaptError(err)
}

// chooseProject returns the project that weir apply is for, or nil, and locates its cluster. dir may be empty.
func chooseProject(cmd *cobra.Command, c *client.Conn, dir string) (*config.Config, error) {
	top, found := config.Locate(cmp.Or(dir, "."))
	switch flags := cmd.Flags(); {
	case flags.Changed("cancel") && !found:
		return nil, nil
	case !flags.Changed("cancel") && (flags.Changed("project") || flags.Changed("revision")) &&
		cmd.Flag("revision").Value.String() == "":
		return nil, errors.New("say which apply to go back to: give --revision previous, or --revision and a number")
	case !found && flags.Changed("revision"):
		return nil, nil
	case !found && dir == "":
		return nil, fmt.Errorf("this folder is not in a project, which has a %s: name a folder, or create a project with weir init", config.FileName)
	case !found && flags.Changed("sign"):
		return nil, fmt.Errorf("--sign is for a project, and %s has no %s", dir, config.FileName)
	case !found && (flags.Changed("diff") || c.Format == review.Markdown):
		return nil, fmt.Errorf("--diff and -o markdown are for a project, and %s has no %s", dir, config.FileName)
	case !found && flags.Changed("select"):
		return nil, fmt.Errorf("--select is for a project, and %s has no %s", dir, config.FileName)
	case flags.Changed("select") && flags.Lookup("select").Value.String() == "[]":
		return nil, errors.New("--select names nothing: leave it out to apply the whole project")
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

// cancelApply is weir apply --cancel. checkout is the project around the command, or nil.
func cancelApply(cmd *cobra.Command, c *client.Conn, checkout *config.Config, name string) error {
	name, err := projectName(checkout, name)
	if err != nil {
		return err
	}
	end, err := deploy.CancelApply(cmd.Context(), c, name)
	if err == nil && end.State != api.Interrupted {
		return fmt.Errorf("the apply of %s has just ended by itself: weir status shows its result", name)
	}
	return c.Done(err, "cancelled the apply of %s: its finished steps stay, and rebuilds that have "+
		"begun go on%s", name, project.DescribePaused(end))
}

// projectName returns the value of --project, or else the name of a checkout, which may be nil.
func projectName(checkout *config.Config, name string) (string, error) {
	if checkout != nil {
		name = cmp.Or(name, checkout.Name)
	}
	if name == "" {
		return "", errors.New("this folder is not in a project: name it with --project, and its cluster with --job-manager")
	}
	return name, nil
}

// applyProject is weir apply for a project.
func applyProject(cmd *cobra.Command, c *client.Conn, cfg *config.Config, o applyOptions) error {
	memtune.TuneCommand()
	ctx, stderr := cmd.Context(), cmd.ErrOrStderr()
	reader := source.ProjectReader{
		Env: c.Target.Env, Params: o.params, Lake: c.Lake, Cluster: c.Client, KeyFile: o.keyFile,
		Secrets: c.Target.SecretsDir(), SecretFile: c.Target.Keys.Secret, SkipBroken: true, Stderr: stderr,
	}
	report := review.Report{}
	if o.restored != nil {
		reader.Env, report.Restores = o.restored.Environment, &o.restored.ProjectRevision
	}
	p, remove, err := reader.Load(ctx, cfg)
	if err != nil {
		return err
	}
	defer remove()
	if o.restored == nil { // stored files cannot be edited
		source.PrintWarnings(stderr, p)
	}
	p.LoseHistory, p.FromLastCheckpoint = o.loseHistory, o.fromLastCheckpoint
	p.Select, p.Accept = o.selection, o.accept
	return applyLoaded(cmd, c, p, o, report)
}

// applyLoaded plans a project, shows the plan, and applies it. The plan of a project whose apply is still running is
// only a forecast. If it would be applied, that apply is cancelled, and the plan is made and shown again.
func applyLoaded(cmd *cobra.Command, c *client.Conn, p *project.Project, o applyOptions, report review.Report) error {
	ctx := cmd.Context()
	plan, err := deploy.PlanProject(ctx, c, p, o.keyFile)
	if err != nil {
		return err
	}
	supersede := func() error {
		if err := deploy.Supersede(ctx, c, plan.Project); err != nil {
			return err
		}
		c.Progress.Linef("the running apply of %s has ended, and this one takes its place", plan.Project)
		o.superseded = true
		return applyLoaded(cmd, c, p, o, report)
	}
	report.Plan, report.Address = plan, c.API.Address()
	if o.restored == nil { // stored files lack the data of tests
		report.FailedTests = author.FailedTests(ctx, p, plan, sqljob.TablesOf(ctx, builtin.Openers(), c.Lake))
	}
	forecast, refusal := plan.Supersedes() && !o.superseded, o.refusal(report)
	if forecast && !o.dry && refusal == nil && (o.yes || len(plan.Destructive()) == 0) {
		return supersede()
	}
	if o.restored != nil {
		plan.WarnOfPins(o.restored.ProjectRevision)
	}
	if o.diff {
		if report.Diff, err = diffViews(cmd, c, p, plan); err != nil {
			return err
		}
	}
	asText := c.Format != "json"
	if asText {
		(&review.Page{W: c.Out, Markdown: c.Format == review.Markdown}).Report(report)
	}
	switch {
	case refusal != nil, o.dry:
		err = refusal
	case len(plan.Destructive()) > 0 && !o.yes && !cli.Consents(cmd):
		err = errors.New("nothing was changed, because the plan needs consent: read it, and give --yes to apply it")
	case forecast:
		return supersede()
	default:
		watching, stop := cli.UntilEnd(ctx)
		defer stop()
		err = deploy.Apply(watching, c, p, plan, o.keyFile, o.restored)
		if err != nil && watching.Err() != nil && ctx.Err() == nil { // Ctrl-C, which may not have ended the apply
			c.Progress.Linef("%v", err)
			return cli.ExitError{Code: 128 + int(syscall.SIGINT)}
		}
	}
	if err != nil && o.superseded && !slices.ContainsFunc(plan.Steps, func(s *project.Step) bool { return s.Done }) {
		err = fmt.Errorf("%w; the earlier apply stays unfinished, and weir status shows the jobs that it has suspended", err)
	}
	if p.Broken != nil {
		err = errors.Join(err, fmt.Errorf("these Airflow files are left out, and their DAGs stay as they were:\n%s", p.Broken.Error()))
	}
	if !asText {
		err = errors.Join(err, c.Print(report, nil))
	}
	return err
}

// refusal returns why a plan is not applied whatever --yes says, or nil.
func (o applyOptions) refusal(r review.Report) error {
	switch names := r.Unaccepted(); {
	case len(r.Refused()) > 0:
		return fmt.Errorf("%d of %d steps are refused, so nothing was changed", len(r.Refused()), len(r.Steps))
	case r.FailedTests != nil:
		return errors.New("nothing was changed, because tests fail: correct the code or the tests, and check with weir test")
	case names != nil && !o.dry:
		return fmt.Errorf("nothing was changed, because the plan loses rows or state, or sends rows again: "+
			"read it, and consent with --accept %s", strings.Join(names, ","))
	}
	return nil
}
