package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/taskmanager/pack"
)

// An examiner does the work of weir check, test and explain on files of every kind.
type examiner struct {
	cmd    *cobra.Command
	jobs   compiler
	dags   dagReader
	format cli.Format
	named  []string          // the arguments, in contrast to the files that were found in a folder
	params map[string]string // of the command line
	used   map[string]bool   // those of params that some file has
}

// addFlags gives cmd the flags that the three commands share.
func (x *examiner) addFlags(cmd *cobra.Command) {
	cli.AddFormat(cmd, &x.format)
	addParams(cmd, "the jobs, scripts and DAGs")
	x.dags.flags(cmd)
	target.AddLakeFlags(cmd)
}

// start reads the command line. named are its files and folders, and pairs its KEY=VALUE arguments.
func (x *examiner) start(cmd *cobra.Command, named, pairs []string) (err error) {
	x.cmd, x.named, x.used = cmd, named, map[string]bool{}
	x.params, err = paramsOf(cmd, pairs)
	x.jobs = localCompiler(cmd, x.params)
	return err
}

// find is jobFiles for the arguments, in which a folder without such files may be a Go job.
func (x *examiner) find() (all search, err error) {
	for _, at := range x.named {
		found, err := jobFiles(at)
		if err != nil && kindToExamine(at) == goFolder {
			found.files, err = []string{at}, nil
		}
		if err != nil {
			return search{}, err
		}
		all = search{files: append(all.files, found.files...), others: append(all.others, found.others...), scripts: append(all.scripts, found.scripts...)}
	}
	return all, nil
}

// kindToExamine is kindOfFile, but tells the folders and the packs of Go jobs apart.
func kindToExamine(path string) fileKind {
	if entries, err := os.ReadDir(path); err == nil && slices.ContainsFunc(entries, func(e os.DirEntry) bool { return filepath.Ext(e.Name()) == ".go" }) {
		return goFolder
	}
	kind := kindOfFile(path)
	if kind == packFile {
		if m, err := pack.Open(path); err == nil && !m.IsText() {
			return goPackFile
		}
	}
	return kind
}

// job reads a flow or an SQL job from its file or its pack.
func (x *examiner) job(ctx context.Context, path string) (d jobfile.Definition, err error) {
	if kindOfFile(path) != packFile {
		d, err = x.jobs.read(ctx, path)
	} else if d, err = jobfile.OpenPack(builtin.Connectors(), path); err == nil {
		if j, ok := d.(*sqljob.Job); ok {
			d, err = j.With(ctx, j.Given(x.params), x.jobs.lake)
		}
	}
	if err != nil {
		x.use(x.params) // it may have any of them
		return nil, err
	}
	x.use(d.Given(x.params))
	return d, nil
}

func (x *examiner) readDAGs(ctx context.Context, path string) (all []schedule.DAG, err error) {
	all = x.jobs.project.airflowDAGs(path)
	if all == nil || x.dags.flagged() {
		all, _, err = x.dags.read(ctx, path)
	}
	for i := range all {
		x.use(all[i].Parameters)
	}
	return all, err
}

// goGraph returns the graph of a Go job in a folder or a pack, for which it calls the job's Build in another process.
func (x *examiner) goGraph(ctx context.Context, path string) (g dataflow.Graph, err error) {
	x.use(x.params) // Build refuses those that it does not read
	params := x.params
	if j, err := x.jobs.project.job(path); err != nil {
		return g, err
	} else if j != nil {
		params = j.Params
	}
	dir, err := os.MkdirTemp("", "weir-*")
	if err != nil {
		return g, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if kindToExamine(path) == goFolder {
		built, err := buildPack(ctx, x.cmd.ErrOrStderr(), pack.BuildOptions{Dir: path, Out: filepath.Join(dir, "job"+pack.Suffix), Params: params})
		if err != nil {
			return g, err
		}
		m, err := pack.Open(built.Path)
		if err != nil {
			return g, err
		}
		return m.Graph, nil
	}
	loader := pack.Loader{Dir: dir, Alone: true}
	if loader.Apart, err = runPlugin(); err != nil {
		return g, err
	}
	command, err := loader.Command(path)
	if err != nil {
		return g, err
	}
	answer, err := pack.DescribeApart(ctx, command, params)
	return answer.Graph, err
}

func (x *examiner) use(params map[string]string) {
	for name := range params {
		x.used[name] = true
	}
}

// warnUnused names the parameters of the command line that no file has.
func (x *examiner) warnUnused() {
	for _, name := range slices.Sorted(maps.Keys(x.params)) {
		if !x.used[name] {
			fmt.Fprintf(x.cmd.ErrOrStderr(), "warning: no file has a parameter %q, so its value is not used\n", name)
		}
	}
}
