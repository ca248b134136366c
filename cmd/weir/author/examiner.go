package author

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/dag"
	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/taskmanager/pack"
)

// An examiner does the work of weir check, test and explain on files of every kind.
type examiner struct {
	cmd    *cobra.Command
	jobs   source.Compiler
	dags   source.DAGReader
	dagRun dag.Test // as the flags of weir test describe it
	format cli.Format
	named  []string          // the arguments, in contrast to the files that were found in a folder
	params map[string]string // of the command line
	used   map[string]bool   // those of params that some file has

	allowUnplanned bool // as project.Options has it
}

// addFlags gives cmd the flags that the three commands share.
func (x *examiner) addFlags(cmd *cobra.Command) {
	cli.AddFormat(cmd, &x.format)
	cli.AddParams(cmd, "the jobs, scripts and DAGs")
	x.dags.AddFlags(cmd)
	target.AddLakeFlags(cmd)
}

// start reads the command line. named are its files and folders, and pairs its KEY=VALUE arguments.
func (x *examiner) start(cmd *cobra.Command, named, pairs []string) (err error) {
	x.cmd, x.named, x.used = cmd, named, map[string]bool{}
	x.params, err = cli.Params(cmd, pairs)
	x.jobs = source.LocalCompiler(cmd, x.params)
	return err
}

// find is source.FindJobs for the arguments, in which a folder without such files may be a Go job.
func (x *examiner) find() (all source.Search, err error) {
	for _, at := range x.named {
		found, err := source.FindJobs(at)
		if err != nil && kindToExamine(at) == source.GoFolder {
			found.Files, err = []string{at}, nil
		}
		if err != nil {
			return source.Search{}, err
		}
		all = source.Search{Files: append(all.Files, found.Files...), Others: append(all.Others, found.Others...), Scripts: append(all.Scripts, found.Scripts...)}
	}
	return all, nil
}

// kindToExamine is source.KindOf, but tells the folders and the packs of Go jobs apart.
func kindToExamine(path string) source.Kind {
	if entries, err := os.ReadDir(path); err == nil && slices.ContainsFunc(entries, func(e os.DirEntry) bool { return filepath.Ext(e.Name()) == ".go" }) {
		return source.GoFolder
	}
	kind := source.KindOf(path)
	if kind == source.PackFile {
		if m, err := pack.Open(path); err == nil && !m.IsText() {
			return source.GoPackFile
		}
	}
	return kind
}

// kindOf is kindToExamine for a file that may belong to a pipeline of the project.
func (x *examiner) kindOf(path string) source.Kind {
	if x.jobs.IsPipeline(path) {
		return source.SQLJobFile
	}
	return kindToExamine(path)
}

// job reads a flow or an SQL job from its file or its pack.
func (x *examiner) job(ctx context.Context, path string) (d jobfile.Definition, err error) {
	if source.KindOf(path) != source.PackFile {
		d, err = x.jobs.Read(ctx, path)
	} else if d, err = jobfile.OpenPack(builtin.Connectors(), path); err == nil {
		if j, ok := d.(*sqljob.Job); ok {
			d, err = j.With(ctx, j.Given(x.params), x.jobs.Lake)
		}
	}
	if err != nil {
		x.use(x.params) // it may have any of them
		return nil, err
	}
	x.use(d.Given(x.params))
	if filepath.Ext(path) == ".py" {
		x.use(x.params) // its SQL does not show what it has read with spark.conf.get
	}
	return d, nil
}

func (x *examiner) readDAGs(ctx context.Context, path string) (all []schedule.DAG, err error) {
	all = x.jobs.Project.AirflowDAGs(path)
	if all == nil || x.dags.Flagged() {
		all, _, err = x.dags.Read(ctx, path)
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
	if j, err := x.jobs.Project.Job(path); err != nil {
		return g, err
	} else if j != nil {
		params = j.Params
	}
	dir, err := os.MkdirTemp("", "weir-*")
	if err != nil {
		return g, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if kindToExamine(path) == source.GoFolder {
		built, err := source.BuildPack(ctx, x.cmd.ErrOrStderr(), pack.BuildOptions{Dir: path, Out: filepath.Join(dir, "job"+pack.Suffix), Params: params})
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
	if loader.Apart, err = process.PluginCommand(); err != nil {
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

// enterProject lets the examiner read files as their project does. For a folder of a project, and for no argument within
// one, it returns the files of the jobs and DAGs there. done must be called, unless there is an error.
func (x *examiner) enterProject() (files []string, whole bool, done func(), err error) {
	at, stderr := append(slices.Clone(x.named), ".")[0], x.cmd.ErrOrStderr()
	reader := source.ProjectReader{Env: target.Find(x.cmd, ".").Env, Params: x.params, Lake: x.jobs.Lake, Secrets: target.Find(x.cmd, ".").SecretsDir(), Stderr: stderr}
	reader.AllowUnplanned = x.allowUnplanned
	if dir, found := config.Locate(at); found {
		reader.Lake = target.Find(x.cmd, dir).RevealedLake
	}
	within := at
	if mayBeName(at) {
		within = "."
	}
	l, done, err := reader.Around(x.cmd.Context(), within)
	switch {
	case err != nil:
		return nil, false, nil, err
	case l == nil && len(x.named) == 0:
		return nil, false, nil, fmt.Errorf("this folder is not in a project, which has a weir.yaml with project: NAME. "+
			"Change to the project's folder, or name the files, as in weir %s orders.sql", x.cmd.Name())
	case l == nil:
		return nil, false, done, nil
	}
	x.jobs.Project, x.jobs.Params = l, l.Params
	if info, err := os.Stat(at); err != nil || !info.IsDir() || len(x.named) > 1 || l.JobAt(at) != nil {
		return nil, false, done, nil
	}
	if l.Mistakes != nil {
		done()
		return nil, true, nil, l.Mistakes
	}
	if len(x.named) == 0 {
		at = l.Config.Dir
	}
	return l.FilesBelow(at), true, done, nil
}

// findInProject is examiner.find that knows projects.
func (x *examiner) findInProject() (found source.Search, done func(), err error) {
	files, whole, done, err := x.enterProject()
	if err != nil || whole {
		return source.Search{Files: files, IsProject: true}, done, err
	}
	if err = x.resolveJobs(); err == nil {
		found, err = x.find()
	}
	if err != nil {
		done()
	}
	return found, done, err
}

// mayBeName reports whether an argument is no path and does not look like one.
func mayBeName(arg string) bool {
	_, err := os.Stat(arg)
	return err != nil && filepath.Base(arg) == arg && !jobfile.IsSQL(arg) && !jobfile.IsFlow(arg)
}

// resolveJobs replaces each argument that is no file, but a job of the project or a table, by the files of its jobs.
func (x *examiner) resolveJobs() error {
	l := x.jobs.Project
	if l == nil {
		return nil
	}
	var all []string
	for _, name := range x.named {
		if !mayBeName(name) {
			all = append(all, name)
			continue
		}
		var files []string
		for _, j := range l.Jobs {
			if j.Name == name {
				files = []string{j.Path}
				break
			}
			if slices.ContainsFunc(j.Outputs, func(o api.Output) bool { return o.Dataset == lineage.Parse(name) }) {
				files = append(files, j.Path)
			}
		}
		switch {
		case files != nil:
			all = append(all, files...)
		case l.Mistakes != nil: // a job with a mistake has no name and no outputs
			return l.Mistakes
		default:
			return fmt.Errorf("%s is not a file, a folder, a job or a job's table: "+
				"check the path, or list the project's names with weir lineage", name)
		}
	}
	x.named = all
	return nil
}
