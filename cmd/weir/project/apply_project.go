package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/taskmanager/pack"
)

// applyOptions is what the command line of weir apply says of a project.
type applyOptions struct {
	params   map[string]string
	dry, yes bool
	keyFile  string

	loseHistory []string
}

// chooseProject reports whether weir apply is for a project, and then locates its cluster. dir may be empty.
func (c *client) chooseProject(cmd *cobra.Command, dir string) (bool, error) {
	top, found := config.Locate(cmp.Or(dir, "."))
	switch flags := cmd.Flags(); {
	case !found && dir == "":
		return false, fmt.Errorf("this folder is not in a project, which has a %s: name a folder, or create a project with weir init", config.FileName)
	case !found && flags.Changed("sign"):
		return false, fmt.Errorf("--sign is for a project, and %s has no %s", dir, config.FileName)
	case !found:
		return false, nil
	case dir != "" && !config.IsProject(dir):
		return false, fmt.Errorf("%s is part of the project in %s, which is applied as a whole: run weir apply %[2]s", dir, top)
	case flags.Changed("forget") || flags.Changed("parallelism"):
		return false, fmt.Errorf("a project has its parameters and the parallelism of its jobs in %s: remove --forget and --parallelism", config.FileName)
	}
	if err := c.locate(cmd, top); err != nil {
		return false, err
	}
	var err error
	c.project, err = config.Read(top)
	return true, err
}

// applyProject is weir apply for the project that the client has located.
func (c *client) applyProject(cmd *cobra.Command, o applyOptions) error {
	ctx, stderr := cmd.Context(), cmd.ErrOrStderr()
	reader := projectReader{env: c.env, params: o.params, lake: c.compiler(stderr).lake, keyFile: o.keyFile, secrets: c.secrets, secretFile: c.keys.Secret, skipBroken: true, stderr: stderr}
	p, remove, err := reader.load(ctx, c.project)
	if err != nil {
		return err
	}
	defer remove()
	warnOf(stderr, p)
	p.LoseHistory = o.loseHistory
	plan, err := c.planProject(ctx, p, o.keyFile)
	if err != nil {
		return err
	}
	asText := c.format != "json"
	if asText {
		if err := c.print(plan, func(w io.Writer) { printProjectPlan(w, plan, c.api.Address()) }); err != nil {
			return err
		}
	}
	switch {
	case len(plan.Refused()) > 0:
		err = fmt.Errorf("%d of %d steps are refused, so nothing was changed", len(plan.Refused()), len(plan.Steps))
	case o.dry:
	case len(plan.Destructive()) > 0 && !o.yes && !consents(cmd):
		err = errors.New("nothing was changed, because the plan loses something: read it, and give --yes to apply it")
	default:
		err = plan.Apply(ctx, versionOf(ctx, c.project), func(s *project.Step) { c.said.Linef("%s", outcomeOf(s)) })
	}
	if p.Broken != nil {
		err = errors.Join(err, fmt.Errorf("these Airflow files are left out, and their DAGs stay as they were:\n%s", p.Broken.Error()))
	}
	if !asText {
		err = errors.Join(err, c.print(plan, nil))
	}
	return err
}

func (c *client) planProject(ctx context.Context, p *project.Project, keyFile string) (plan *project.Plan, err error) {
	if err := c.reach(ctx); err != nil {
		return nil, err
	}
	err = c.api.AcrossLeaders(ctx, func() error {
		plan, err = project.NewPlan(ctx, p, c.api, projectOperations{c, keyFile, p.LoseHistory})
		return err
	})
	return plan, orTooOld(err)
}

func printProjectPlan(w io.Writer, p *project.Plan, address string) {
	if len(p.Steps) == 0 {
		fmt.Fprintf(w, "%s is up to date in %s at %s\n", p.Project, p.Environment, address)
		return
	}
	fmt.Fprintf(w, "The plan for %s in %s at %s:\n", p.Project, p.Environment, address)
	for _, s := range p.Steps {
		fmt.Fprintf(w, "%-8s %-7s %s (%s)\n", s.Action, s.Kind, nameOfStep(s), s.File)
		for _, line := range notesOf(s) {
			fmt.Fprintf(w, "    %s\n", strings.ReplaceAll(line, "\n", "\n    "))
		}
	}
}

func nameOfStep(s *project.Step) string {
	if s.Kind == api.TopicResource {
		return strings.TrimPrefix(s.Name, api.TopicDataset+":")
	}
	return s.Name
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

func outcomeOf(s *project.Step) string {
	if s.Failed != "" {
		return fmt.Sprintf("failed: %s %s %s: %s", s.Action, s.Kind, nameOfStep(s), s.Failed)
	}
	return fmt.Sprintf("done: %s %s %s", s.Action, s.Kind, nameOfStep(s))
}

// consents asks the user at a terminal whether to go on.
func consents(cmd *cobra.Command) bool {
	in, ok := cmd.InOrStdin().(*os.File)
	if !ok || !cli.IsTerminal(in) || !cli.IsTerminal(cmd.OutOrStdout()) {
		return false
	}
	fmt.Fprint(cmd.ErrOrStderr(), "Some steps need consent. Type yes to apply the plan: ")
	answer, _ := bufio.NewReader(in).ReadString('\n') // the end of the input is no consent
	return strings.TrimSpace(answer) == "yes"
}

// versionOf returns the commit of a project and its user. A folder that is not in git has no commit.
func versionOf(ctx context.Context, c *config.Config) (v project.Version) {
	git := func(args ...string) string {
		out, err := exec.CommandContext(ctx, "git", append([]string{"-C", c.Dir}, args...)...).Output()
		if err != nil {
			return ""
		}
		return strings.TrimSpace(string(out))
	}
	if v.Commit = git("rev-parse", "--verify", "HEAD"); v.Commit != "" {
		v.Dirty = git("status", "--porcelain", "--", ".", ":(exclude)"+config.DataFolder) != ""
	}
	if account, err := user.Current(); err == nil {
		v.User = account.Username
	}
	v.User = cmp.Or(git("config", "user.email"), v.User)
	return v
}

// projectOperations implements project.Operations.
type projectOperations struct {
	c           *client
	keyFile     string
	loseHistory []string
}

func (o projectOperations) Upload(ctx context.Context, j *project.Job) (string, error) {
	if j.Definition == nil {
		return o.c.uploadPack(ctx, j.Pack)
	}
	dir, err := os.MkdirTemp("", "weir-*")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "job"+pack.Suffix)
	if err := jobfile.Pack(j.Definition, path, o.keyFile); err != nil {
		return "", err
	}
	return o.c.uploadPack(ctx, path)
}

func (o projectOperations) SubmitDAG(ctx context.Context, d *project.DAG) (err error) {
	def := d.Definition
	def.Tasks, def.Files = slices.Clone(def.Tasks), maps.Clone(def.Files)
	if err := o.c.shipBundle(ctx, &def, d.Bundle); err != nil {
		return err
	}
	if err := signDAG(&def, o.keyFile); err != nil {
		return err
	}
	for i, t := range def.Tasks {
		if t.Job == nil {
			continue
		}
		def.Tasks[i].Job = new(*t.Job)
		if def.Tasks[i].Job.Pack, err = o.Upload(ctx, d.Jobs[t.Name]); err != nil {
			return fmt.Errorf("task %s: %w", t.Name, err)
		}
	}
	return o.c.sendDAG(ctx, def)
}

func (o projectOperations) AwaitRunning(ctx context.Context, job string) error {
	_, err := o.c.awaitRunning(ctx, job)
	return err
}

func (o projectOperations) AwaitViews(ctx context.Context, job string) error {
	return o.c.awaitViews(ctx, job)
}

func (o projectOperations) Rebuild(ctx context.Context, r api.Rebuild, req *api.JobRequest, dry bool) error {
	return orTooOld(o.c.rebuildDriver(o.loseHistory).Rebuild(ctx, r, req, dry))
}
