package project

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/dagfolder"
	"github.com/weirstream/weir/project/freshness"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/bundle"
	"github.com/weirstream/weir/sql/udf"
	"github.com/weirstream/weir/taskmanager/pack"
)

// A Project is a folder that was read for one environment.
type Project struct {
	Config      *config.Config
	Environment *config.Environment
	Settings    map[string]string // the environment's connections and channels
	Params      map[string]string // the environment's, and those of Options

	Topics []api.TopicDefinition
	Tables []api.TableDefinition
	Jobs   []*Job // that run all the time, each after those whose outputs it reads
	DAGs   []*DAG
	Alerts []api.AlertRule
	// Identities are the columns that identify people.
	Identities []api.IdentityColumn
	// Freshness has the checkpoint intervals of the jobs that a freshness goal depends on.
	Freshness []freshness.Choice

	// LoseHistory is the consent of api.JobRequest.LoseHistory for all jobs. It comes from the user, not from a file.
	LoseHistory []string
	// Accept names the datasets that may get a new exception, lose state or get rows again. It comes from the user too.
	Accept []string
	// FromLastCheckpoint is that of the requests for its jobs.
	FromLastCheckpoint bool
	// Select limits a plan to some datasets, jobs, DAGs, files or folders. A + before or after a name adds all that is
	// upstream or downstream of it. Without any, the whole project is planned.
	Select []string

	// Warnings are about what is valid but may not be meant, such as a file that is skipped.
	Warnings yamlfile.Faults
	// Notes name the SQL of tasks that could not be checked.
	Notes yamlfile.Faults
	// Unarchived has sentences about the topics that are read, may lose records, and have no archive.
	Unarchived []string
	// Broken are the Airflow files that cannot be read. A plan leaves their earlier DAGs as they are.
	Broken yamlfile.Faults

	byPath     map[string]*Job // all files of jobs, also those with mistakes
	indexes    []declaredIndex
	mirrored   map[api.Dataset]*mirror
	loader     *loader // that read it
	connectors *spec.Registry
}

// A source is a file of the project, or the folder of a Go job.
type source struct {
	File string // relative to the project's folder, with slashes
	Path string // by which this process opens it
	text []byte
}

// A Job is a flow, an SQL job or a Go job.
type Job struct {
	source
	Name string // empty if it could not be compiled

	Definition jobfile.Definition // nil for a Go job
	Pack       string             // the file of a Go job's pack
	Params     map[string]string  // the values that the environment gives it
	Outputs    []api.Output
	// Unplanned says which files, columns or parameters a pipeline lacks here. The job then has only its Name.
	Unplanned yamlfile.Faults

	nameInFile string // once a plan has made Name that of its pipeline

	sum      string            // of the pack of a Go job
	graph    dataflow.Graph    // of a Go job
	declared map[string]string // its parameters
	attached []string          // the paths of the modules that a flow has read
	options  config.Job
	settings map[string]string // of the connections that it uses
	after    []*Job            // those whose outputs it reads
	inTask   bool              // a DAG runs it
	archives string            // the Kafka connection whose topics it archives, if it is generated for that
	byGoal   bool              // a freshness goal has set its checkpoint interval

}

// A DAG is one from a file, or the one that refreshes a scheduled view.
type DAG struct {
	source
	Definition schedule.DAG
	Bundle     *bundle.Bundle  // nil if the definition names none
	Jobs       map[string]*Job // of its job tasks, by task
	Outputs    []api.Output
	Checks     []api.Check

	refresh bool // it refreshes a view, which is computed once when the DAG is submitted
	// declared are the parameters of the file of such a view.
	declared map[string]string
	reads    []api.Dataset     // all that it names and does not write
	scripts  map[string]source // the files that it ships, by name
}

// pathOf returns a path of this process as the project's sources have it.
func (p *Project) pathOf(path string) string {
	top, err := filepath.Abs(p.Config.Dir)
	if err == nil {
		path, err = filepath.Abs(path)
	}
	if err == nil {
		path, err = filepath.Rel(top, path)
	}
	if err != nil {
		return ""
	}
	return p.Config.Path(path)
}

// JobAt returns the job in a file or a folder, or nil.
func (p *Project) JobAt(path string) *Job { return p.byPath[p.pathOf(path)] }

// DAGsAt returns the definitions of the DAGs in a file.
func (p *Project) DAGsAt(path string) (all []schedule.DAG) {
	path = p.pathOf(path)
	for _, d := range p.DAGs {
		if d.Path == path {
			all = append(all, d.Definition)
		}
	}
	return all
}

// Has reports whether a file or a folder defines a job or a DAG of the project.
func (p *Project) Has(path string) bool {
	path = p.pathOf(path)
	return p.byPath[path] != nil || slices.ContainsFunc(p.DAGs, func(d *DAG) bool { return d.Path == path })
}

// FilesBelow returns the paths of the jobs and DAGs in a folder of the project. Jobs come after those that they read.
func (p *Project) FilesBelow(dir string) (paths []string) {
	var all []string
	for _, j := range p.Jobs {
		if j.archives == "" {
			all = append(all, j.Path)
		}
	}
	all = append(all, slices.Sorted(maps.Keys(p.byPath))...)
	for _, d := range p.DAGs {
		all = append(all, d.Path)
	}
	dir, seen := p.pathOf(dir), map[string]bool{}
	for _, path := range all {
		if !seen[path] && (dir == filepath.Clean(p.Config.Dir) || strings.HasPrefix(path, dir+string(filepath.Separator))) {
			paths, seen[path] = append(paths, path), true
		}
	}
	return paths
}

// Resources returns what the project owns, in the order in which it is applied.
func (p *Project) Resources() []api.Resource {
	all := make([]api.Resource, 0, len(p.Topics)+len(p.Tables)+len(p.Jobs)+len(p.DAGs))
	for _, t := range p.Topics {
		all = append(all, api.Resource{Kind: api.TopicResource, Name: t.Dataset.String(), File: config.FileName})
	}
	for _, t := range p.Tables {
		all = append(all, api.Resource{Kind: api.TableResource, Name: t.Dataset.String(), File: config.FileName})
	}
	for _, j := range p.Jobs {
		all = append(all, api.Resource{Kind: api.JobResource, Name: j.Name, Alias: j.alias(), File: j.File, Outputs: j.Outputs})
	}
	for _, d := range p.DAGs {
		all = append(all, api.Resource{Kind: api.DAGResource, Name: d.Definition.Name, File: d.File, Outputs: d.Outputs, Checks: d.Checks})
	}
	if p.loader != nil {
		all = append(all, p.loader.dbt.tables...)
	}
	return all
}

// SQL returns what the project gives to the statements of the web console.
func (p *Project) SQL() api.ProjectSQL {
	l, functions := p.Config.Language, p.loader.functions.Functions()
	s := api.ProjectSQL{
		Dialect: l.Dialect, NonANSI: l.NonANSI, TimeZone: l.Zone, Params: p.Params, Functions: functions.Routines().Texts(),
		TimeTravel: l.TimeTravel,
	}
	for _, f := range udf.NewScope(functions).All() {
		s.Python = append(s.Python, f.Key())
	}
	return s
}

// digest identifies the job in two parts: its code with its parameters, and what the cluster does not show of it. The
// second is empty if there is nothing of the kind.
func (j *Job) digest() string {
	return digestOf(j.codeSum(), j.Params) + "/" + j.optionsDigest()
}

func (j *Job) optionsDigest() string {
	if len(j.settings) == 0 && j.options == (config.Job{}) {
		return ""
	}
	if j.byGoal {
		return goalMark + digestOf(j.settings, j.options)
	}
	return digestOf(j.settings, j.options)
}

// codeSum returns the checksum of the job's pack.
func (j *Job) codeSum() string {
	if j.Definition == nil {
		return j.sum
	}
	return pack.Sum(j.Definition.Text())
}

// Request returns what starts or upgrades a job, but for its pack.
func (p *Project) Request(j *Job) api.JobRequest {
	r := api.JobRequest{Name: j.Name, Params: j.Params, Parallelism: j.options.Parallelism, Settings: p.Settings}
	r.LoseHistory, r.FromLastCheckpoint = p.LoseHistory, p.FromLastCheckpoint
	r.Options.Autoscale = j.options.Autoscale
	r.Options.Checkpoint.Interval = j.options.CheckpointInterval
	return r
}

// digest identifies the DAG with its files and the code of its jobs.
func (d *DAG) digest() string {
	sums := map[string]string{}
	for task, j := range d.Jobs {
		sums[task] = j.codeSum()
	}
	return digestOf(dagfolder.Comparable(d.Definition), sums)
}

func digestOf(values ...any) string {
	sum := sha256.New()
	if err := json.NewEncoder(sum).Encode(values); err != nil {
		panic(err) // of our own types
	}
	return hex.EncodeToString(sum.Sum(nil)[:16])
}

// inputsOf returns the datasets that some outputs are computed from, each once.
func inputsOf(outputs []api.Output) (all []api.Dataset) {
	for _, o := range outputs {
		for _, in := range o.Inputs {
			all = append(all, in.Dataset)
		}
	}
	slices.SortFunc(all, api.Dataset.Compare)
	return slices.Compact(all)
}
