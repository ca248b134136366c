package source

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"github.com/weirstream/weir/api"
	launcher "github.com/weirstream/weir/cmd/weir/pyspark/weir_launcher"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/schedule/airflow"
	"github.com/weirstream/weir/taskmanager/pack"
)

// A ProjectReader loads projects for a command.
type ProjectReader struct {
	Env     string
	Params  map[string]string
	Lake    sqljob.Lake // nil for the lake of the project's weir dev
	KeyFile string      // signs the packs of Go jobs
	Stderr  io.Writer

	Secrets        string // as project.Options has them
	SecretFile     string
	SkipBroken     bool
	AllowUnplanned bool
	Cluster        func(context.Context) (*api.Client, error)
}

// Load reads a project. remove deletes the packs of its Go jobs, which an error has done already.
func (r ProjectReader) Load(ctx context.Context, c *config.Config) (p *project.Project, remove func(), err error) {
	if r.Lake == nil {
		r.Lake = func(ctx context.Context) (string, error) {
			running, err := c.Running()
			if err != nil {
				return "", err
			}
			return LakeAt(running.Lake, r.Secrets)(ctx)
		}
	}
	packs, err := os.MkdirTemp("", "weir-project-*")
	if err != nil {
		return nil, nil, err
	}
	built := 0
	p, err = project.Load(ctx, builtin.Connectors(), c, project.Options{
		Environment: r.Env, Params: r.Params, Lake: sqljob.TablesOf(ctx, builtin.Openers(), r.Lake), Secrets: r.Secrets, SecretFile: r.SecretFile, SkipBroken: r.SkipBroken,
		AllowUnplanned: r.AllowUnplanned, Cluster: r.Cluster, KeyFile: r.KeyFile, Airflow: airflow.Reader{},
		Python: func(ctx context.Context, requirements string) (*exec.Cmd, error) {
			cmd, err := launcher.Pipelines(ctx, requirements)
			if err == nil {
				cmd.Stdout, cmd.Stderr = r.Stderr, r.Stderr // the output of the command may be JSON
			}
			return cmd, err
		},
		BuildGo: func(ctx context.Context, dir string, params map[string]string) (string, error) {
			built++
			out := filepath.Join(packs, strconv.Itoa(built)+pack.Suffix)
			_, err := BuildPack(ctx, r.Stderr, pack.BuildOptions{Dir: dir, Out: out, Params: params, Sign: r.KeyFile})
			return out, err
		},
	})
	if remove = func() { os.RemoveAll(packs) }; err != nil {
		remove()
	}
	return p, remove, err
}

// PrintWarnings prints the warnings of a project.
func PrintWarnings(stderr io.Writer, p *project.Project) {
	for _, w := range p.Warnings {
		fmt.Fprintf(stderr, "warning: %v\n", w)
	}
}
