package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/review"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/project/apply"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/rebuild/drive"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/taskmanager/pack"
)

// PlanProject returns the steps that bring the cluster up to date with a project. keyFile may name a signing key.
func PlanProject(ctx context.Context, c *client.Conn, p *project.Project, keyFile string) (plan *project.Plan, err error) {
	if err := c.Reach(ctx); err != nil {
		return nil, err
	}
	err = c.API.AcrossLeaders(ctx, func() error {
		plan, err = project.NewPlan(ctx, p, c.API, projectOperations{c, keyFile, p.LoseHistory})
		if err == nil && plan.Supersedes() && len(plan.Refused()) > 0 {
			// The running apply may have changed a job between two questions, so only a repeated refusal counts.
			plan, err = project.NewPlan(ctx, p, c.API, projectOperations{c, keyFile, p.LoseHistory})
		}
		return err
	})
	if err == nil {
		plan.Say, plan.Show = c.Progress.Linef, c.Progress.Show
	}
	return plan, err
}

// Supersede cancels the apply of a project that the cluster may be running, so that the next plan stays true.
func Supersede(ctx context.Context, c *client.Conn, name string) error {
	_, err := CancelApply(ctx, c, name)
	if errors.Is(err, api.NotFound) {
		return nil
	}
	return err
}

// CancelApply ends the apply of a project that the cluster is running.
func CancelApply(ctx context.Context, c *client.Conn, name string) (end api.ApplyProgress, err error) {
	if err := c.Reach(ctx); err != nil {
		return end, err
	}
	err = c.During("waiting for the requests of the running apply", func() error {
		return c.API.AcrossLeaders(ctx, func() (err error) {
			end, err = c.API.CancelApply(ctx, name)
			return err
		})
	})
	return end, err
}

// PlanFolder returns the steps for the jobs of a folder that is not a project, which are given by their files.
func PlanFolder(
	ctx context.Context, c *client.Conn, files map[string]jobfile.Definition, given api.JobRequest,
) (*project.FolderPlan, error) {
	return project.PlanFolder(ctx, builtin.Connectors(), files, given, c.API, projectOperations{c: c})
}

// Apply stores the files of a project, and carries out its plan. restored is nil unless they are stored already.
func Apply(
	ctx context.Context, c *client.Conn, p *project.Project, plan *project.Plan, keyFile string,
	restored *project.Restored,
) (err error) {
	v := versionOf(ctx, p.Config)
	if restored != nil {
		restored.Version.User = v.User
		v = restored.Version
	} else if len(plan.Steps) > 0 && len(plan.Refused()) == 0 {
		v.Files, err = storeFiles(ctx, c, p, keyFile)
	}
	if err != nil && ctx.Err() == nil {
		c.Progress.Linef("warning: the files are not stored, so --revision cannot go back to this apply: %v", err)
	}
	v.Partial = v.Files != "" && len(plan.LeftOut) > 0
	return plan.Apply(ctx, v, func(s *project.Step) { c.Progress.Linef("%s", outcomeOf(s)) })
}

func storeFiles(ctx context.Context, c *client.Conn, p *project.Project, keyFile string) (hash string, err error) {
	files, err := p.Snapshot()
	if err == nil && keyFile != "" {
		files.SignedBy, files.Signature, err = pack.SignDAG(keyFile, files.SignedBytes())
	}
	if err != nil {
		return "", err
	}
	ref, err := c.API.PutProjectFiles(ctx, p.Config.Name, files)
	return ref.Hash, err
}

// outcomeOf returns the line that reports a finished step.
func outcomeOf(s *project.Step) string {
	if s.Failed != "" {
		return fmt.Sprintf("failed: %s %s %s: %s", s.Action, s.Kind, review.NameOfStep(s), s.Failed)
	}
	return fmt.Sprintf("done: %s %s %s", s.Action, s.Kind, review.NameOfStep(s))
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

// RebuildDriver returns a driver of rebuilds that shows its progress. loseHistory is the value of --lose-history.
func RebuildDriver(c *client.Conn, loseHistory []string) drive.Driver {
	driver := drive.New(c.API, builtin.Connectors())
	driver.During, driver.Say, driver.LoseHistory = c.Progress.During, c.Progress.Linef, loseHistory
	return driver
}

// projectOperations implements project.Operations.
type projectOperations struct {
	c           *client.Conn
	keyFile     string
	loseHistory []string
}

func (o projectOperations) Upload(ctx context.Context, j *project.Job) (string, error) {
	if j.Definition == nil {
		return uploadPack(ctx, o.c, j.Pack)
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
	return uploadPack(ctx, o.c, path)
}

func (o projectOperations) PrepareDAG(ctx context.Context, d *project.DAG) (api.DAGDefinition, error) {
	def := d.Definition
	def.Tasks, def.Files = slices.Clone(def.Tasks), maps.Clone(def.Files)
	if err := shipBundle(ctx, o.c, d.Bundle); err != nil {
		return def, err
	}
	err := SignDAG(&def, o.keyFile)
	return def, err
}

func (o projectOperations) CheckRebuild(ctx context.Context, r api.Rebuild, req api.JobRequest) error {
	return RebuildDriver(o.c, o.loseHistory).Rebuild(ctx, r, &req, true)
}

// submitDAG sends one DAG of a project with its jobs.
func (o projectOperations) submitDAG(ctx context.Context, d *project.DAG) error {
	def, err := o.PrepareDAG(ctx, d)
	if err != nil {
		return err
	}
	upload := func(t schedule.Task) (string, error) { return o.Upload(ctx, d.Jobs[t.Name]) }
	return apply.SubmitDAG(ctx, o.c.API, def, upload)
}
