package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"

	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/taskmanager/pack"
)

// A projectReader loads projects for a command.
type projectReader struct {
	env     string
	params  map[string]string
	lake    sqljob.Lake // nil for the lake of the project's weir dev
	keyFile string      // signs the packs of Go jobs
	stderr  io.Writer

	secrets    string // as project.Options has them
	secretFile string
	skipBroken bool
}

// load reads a project. remove deletes the packs of its Go jobs, which an error has done already.
func (r projectReader) load(ctx context.Context, c *config.Config) (p *project.Project, remove func(), err error) {
	if r.lake == nil {
		r.lake = func(ctx context.Context) (string, error) {
			running, err := c.Running()
			if err != nil {
				return "", err
			}
			return lakeAt(running.Lake, r.secrets)(ctx)
		}
	}
	packs, err := os.MkdirTemp("", "weir-project-*")
	if err != nil {
		return nil, nil, err
	}
	built := 0
	p, err = project.Load(ctx, c, project.Options{
		Environment: r.env, Params: r.params, Lake: sqljob.TablesOf(ctx, r.lake), Secrets: r.secrets, SecretFile: r.secretFile, SkipBroken: r.skipBroken,
		BuildGo: func(ctx context.Context, dir string, params map[string]string) (string, error) {
			built++
			out := filepath.Join(packs, strconv.Itoa(built)+pack.Suffix)
			_, err := buildPack(ctx, r.stderr, pack.BuildOptions{Dir: dir, Out: out, Params: params, Sign: r.keyFile})
			return out, err
		},
	})
	if remove = func() { os.RemoveAll(packs) }; err != nil {
		remove()
	}
	return p, remove, err
}

func warnOf(stderr io.Writer, p *project.Project) {
	for _, w := range p.Warnings {
		fmt.Fprintf(stderr, "warning: %v\n", w)
	}
}
