package project

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/python"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/schedule/dagfile"
	"github.com/weirstream/weir/sql/streaming"
)

// Options are what Load needs from its surroundings.
type Options struct {
	Environment string            // empty for config.Dev
	Params      map[string]string // replace those of the environment

	// Airflow reads the Airflow files. If it is nil, Load refuses a project that has any.
	Airflow dagfile.Reader
	// Secrets is the folder with the variables and connections that Airflow files ask for while they are read.
	Secrets string
	// SecretFile has the secret of the cluster. Like Secrets, it is never shipped with a DAG.
	SecretFile string
	// SkipBroken accepts a project whose only mistakes are Airflow files that cannot be read. See Project.Broken.
	SkipBroken bool
	// AllowUnplanned accepts jobs that are Job.Unplanned. Such a project can be checked, and must not be applied.
	AllowUnplanned bool

	// Lake has the tables whose columns the project does not know.
	Lake streaming.Lake
	// Cluster returns the cluster that has the stored jobs, and asks the databases of mirrors for their columns. It may
	// be nil. KeyFile signs the flows that it is sent for that.
	Cluster func(context.Context) (*api.Client, error)
	KeyFile string
	// Python returns the command that loads pipelines in Python, with some requirements. It may be nil.
	Python func(ctx context.Context, requirements string) (*exec.Cmd, error)
	// BuildGo builds the Go job in a folder with some parameters, and returns the file of its pack.
	BuildGo func(ctx context.Context, dir string, params map[string]string) (string, error)
}

// maxFaults is how many mistakes are reported.
const maxFaults = 100

// A loader has the state of one Load.
type loader struct {
	*Project
	pipelines
	sampler   streaming.FileSampler
	options   Options
	ctx       context.Context
	functions *python.Library
	faults    yamlfile.Faults

	files   map[fileKind][]source
	used    map[string]bool // the files that DAGs ship, by path
	modules []string        // the paths of those in the folder of the functions
	jobs    []*Job          // also those of tasks

	declared map[api.Dataset]declaration
	tables   map[api.Dataset]*streaming.LakeTable // those that the project writes; nil if the columns are not known
	writers  map[api.Dataset]*writer              // the first of each table
	mirrors  []string                             // the names with mirrorMark among them

	dbt dbtProject
}

// Load reads a project. If its files have mistakes, the error is yamlfile.Faults. A project that is returned with them
// serves only to look at the jobs that could be compiled.
func Load(ctx context.Context, connectors *spec.Registry, c *config.Config, o Options) (*Project, error) {
	env, err := c.Environment(o.Environment)
	if err != nil {
		return nil, err
	}
	l := &loader{
		Project: &Project{Config: c, Environment: env, Settings: maps.Clone(env.Settings), Params: map[string]string{}, byPath: map[string]*Job{}}, options: o, ctx: ctx,
		files: map[fileKind][]source{}, used: map[string]bool{},
		declared: map[api.Dataset]declaration{}, tables: map[api.Dataset]*streaming.LakeTable{},
	}
	l.loader, l.connectors, l.sampler = l, connectors, sqljob.SampleFiles(ctx, connectors, c.Dir)
	l.mirrored, l.python.l = map[api.Dataset]*mirror{}, l
	for name, value := range env.Parameters {
		l.Params[name] = value.Value
	}
	maps.Copy(l.Params, o.Params)
	if l.functions, err = python.Load(c); err != nil {
		return nil, err
	}
	if err := walk(c, l.addFile); err != nil {
		return nil, err
	}
	l.checkModules()
	l.readDeclarations()
	l.readDAGs()
	l.python.findPipelines()
	l.dbt.read(l)
	l.readJobs()
	l.python.reportFallbacks()
	l.checkAppendReaders()
	if !o.SkipBroken {
		l.faults = append(l.faults, l.Broken...)
	}
	if len(l.faults) == 0 { // or the checks would report what follows from those mistakes
		l.addArchives()
		l.finishDAGs()
		l.dbt.trace(l)
		l.checkTasks()
		l.readIndexes()
		l.checkFiles()
		l.checkNames()
		l.checkParameters()
		l.checkDatasets()
		l.checkRenamed()
		l.checkDeclaredColumns()
		l.orderJobs()
		l.readAlerts()
		l.readIdentities()
		l.configureJobs()
		l.followGoals()
	}
	l.locate(l.faults, l.Warnings)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if len(l.faults) > 0 {
		return l.Project, sorted(append(l.faults, l.Broken...))
	}
	return l.Project, nil
}

func sorted(all yamlfile.Faults) yamlfile.Faults {
	slices.SortStableFunc(all, func(a, b yamlfile.Fault) int {
		return cmp.Or(strings.Compare(a.File, b.File), a.Line-b.Line, a.Column-b.Column)
	})
	all = slices.Compact(all)
	return all[:min(len(all), maxFaults)]
}

func (l *loader) report(f yamlfile.Fault) { l.faults = append(l.faults, f) }

// failed reports the error of reading a file, if there is one.
func (l *loader) failed(s source, err error) bool {
	if faults, ok := errors.AsType[yamlfile.Faults](err); ok {
		l.faults = append(l.faults, faults...)
	} else if err != nil {
		l.report(s.fault(nil, "%v", err))
	}
	return err != nil
}

func (l *loader) addFile(s source, _ fs.DirEntry) error {
	if s.File == config.FileName || l.functions.Owns(s.File) {
		if path.Ext(s.File) == ".py" {
			l.modules = append(l.modules, s.Path)
		}
		return nil
	}
	if inDBT(l.Config, s.File) {
		l.dbt.note(s)
		return nil
	}
	kind, err := classify(&s)
	if l.failed(s, err) {
		return nil
	}
	if kind == goFolder {
		s = source{File: path.Dir(s.File), Path: filepath.Dir(s.Path)}
	}
	l.files[kind] = append(l.files[kind], s)
	return nil
}

// checkFiles names the files that nothing uses.
func (l *loader) checkFiles() {
	for _, t := range l.Config.Topics {
		l.used[l.Config.Path(t.Sample.Value)] = true
	}
	for _, s := range l.files[strayFile] {
		if !l.used[s.Path] {
			l.report(s.fault(nil, "%s", whyStray(s)))
		}
	}
	authorities := map[string]bool{}
	for _, e := range l.Config.Environments {
		authorities[l.Config.Path(e.TLSCA)] = true
	}
	for _, s := range l.files[unknownFile] {
		if !l.used[s.Path] && !authorities[s.Path] {
			l.Warnings = append(l.Warnings, s.fault(nil, "this file is skipped, because its name is not that of a project's file: rename it, or list it under ignore in %s", config.FileName))
		}
	}
}

// checkNames reports jobs and DAGs of one name, and options for a job that does not exist.
func (l *loader) checkNames() {
	jobs, dags := map[string]*Job{}, map[string]*DAG{}
	for _, j := range l.jobs {
		if first := jobs[j.Name]; first != nil && !(first.inTask && j.inTask) {
			l.report(j.fault([]string{j.Name}, "the job in %s is also named %s: rename one of them", first.File, j.Name))
		}
		jobs[j.Name] = j
	}
	for _, d := range l.DAGs {
		name := d.Definition.Name
		if first := dags[name]; first != nil {
			l.report(d.fault([]string{name}, "the DAG in %s is also named %s: rename one of them", first.File, name))
		}
		dags[name] = d
	}
	for _, options := range []map[string]config.Job{l.Config.Jobs, l.Environment.Jobs} {
		for name, o := range options {
			switch j := jobs[name]; {
			case j == nil:
				l.report(l.Config.Fault(o.Position, "the project has no job %s%s", name, didYouMean(name, slices.Sorted(maps.Keys(jobs)))))
			case j.inTask:
				l.report(l.Config.Fault(o.Position, "a DAG runs the job %s: give the options to its task", name))
			}
		}
	}
}

// didYouMean returns the end of a message that suggests the nearest of some names, or nothing.
func didYouMean(name string, known []string) string {
	if near := dataflow.Nearest(name, known); near != "" {
		return fmt.Sprintf(": did you mean %s?", near)
	}
	return ""
}

// checkParameters reports values that nothing takes. Outside config.Dev, it reports parameters without a value too,
// because the default in a file may be meant for a laptop.
func (l *loader) checkParameters() {
	env, taken := l.Environment, map[string]bool{}
	check := func(s source, declared, given map[string]string) {
		for name := range declared {
			_, fromTask := given[name]
			if _, ok := l.Params[name]; !ok && !fromTask && env.Name != config.Dev {
				l.report(s.fault([]string{"parameter." + name, name + ":", name},
					"the parameter %s has no value in the environment %s, and a file's default applies only in %s: add it to the environment's parameters in %s",
					name, env.Name, config.Dev, config.FileName))
			}
			taken[name] = true
		}
	}
	if s := l.python.session; s != nil {
		maps.Copy(taken, s.Read)
	}
	for _, j := range l.Jobs {
		check(j.source, j.declared, nil)
	}
	for _, d := range l.DAGs {
		check(d.source, d.Definition.Parameters, nil)
		check(d.source, d.declared, nil)
		for _, t := range d.Definition.Tasks {
			if j := d.Jobs[t.Name]; j != nil {
				check(j.source, j.declared, t.Job.Parameters)
			}
		}
	}
	for name := range l.Params {
		if taken[name] || l.Broken != nil || l.hasUnplanned() { // such a file may have it
			continue
		}
		near := didYouMean(name, slices.Sorted(maps.Keys(taken)))
		if _, given := l.options.Params[name]; given {
			l.report(l.Config.Fault(env.Position, "--param %s: no job or DAG of the project has that parameter%s", name, near))
		} else {
			l.report(l.Config.Fault(env.Parameters[name].Position, "no job or DAG of the project has a parameter %s%s", name, near))
		}
	}
}

// given returns the environment's values of some parameters.
func (l *loader) given(declared map[string]string) map[string]string {
	values := map[string]string{}
	for name := range declared {
		if value, ok := l.Params[name]; ok {
			values[name] = value
		}
	}
	return values
}

// configureJobs gives each job its options and the connections that it uses.
func (l *loader) configureJobs() {
	l.lendKafka()
	for _, j := range l.Jobs {
		shared, own := l.Config.Jobs[j.Name], l.Environment.Jobs[j.Name]
		j.options = config.Job{CheckpointInterval: cmp.Or(own.CheckpointInterval, shared.CheckpointInterval)}
		if own.Parallelism == 0 && own.Autoscale == nil {
			own = shared
		}
		j.options.Parallelism, j.options.Autoscale = own.Parallelism, own.Autoscale
		if auto := own.Autoscale; auto != nil && max(auto.Min, auto.Max) > dataflow.DefaultKeyGroups {
			l.Warnings = append(l.Warnings, l.Config.Fault(own.Position, "parallelism %v exceeds the %d key groups "+
				"that a job has by default: reduce it, unless %s was first run with a higher --max-parallelism",
				auto, dataflow.DefaultKeyGroups, j.Name))
		}
		j.settings = j.connectionsIn(l.Settings)
	}
}

// connectionsIn returns the settings of the connections that a job uses.
func (j *Job) connectionsIn(settings map[string]string) map[string]string {
	uses := map[string]bool{j.archives: true}
	for _, d := range datasetsOf(j.Outputs) {
		uses[cmp.Or(d.Connection, "default")] = uses[cmp.Or(d.Connection, "default")] || d.Kind != api.TableDataset
	}
	used := map[string]string{}
	for key, value := range settings {
		if parts := strings.SplitN(key, ".", 4); len(parts) > 2 && parts[0] == "connections" && uses[parts[2]] {
			used[key] = value
		}
	}
	return used
}

// lendKafka lets the broker of weir dev stand for the Kafka connections that the environment config.Dev lacks.
func (l *loader) lendKafka() {
	if l.Environment.Name != config.Dev {
		return
	}
	running, err := l.Config.Running()
	if err != nil {
		l.report(l.Config.Fault(config.Position{}, "%v", err))
	}
	for d := range l.declared {
		key := "connections.kafka." + d.Connection + ".bootstrap.servers"
		if d.Kind == api.TopicDataset && d.Connection != "" && !kafka.NamesBrokers(d.Connection, l.Settings) && running.Kafka != "" {
			l.Settings[key] = running.Kafka
		}
	}
}

// datasetsOf returns some outputs and their inputs.
func datasetsOf(outputs []api.Output) []api.Dataset {
	all := inputsOf(outputs)
	for _, o := range outputs {
		all = append(all, o.Dataset)
	}
	return all
}
