// Package jobfile gives one interface to the jobs that are files: flows and SQL jobs. Commands, nodes and the REST API
// use it, so that they treat both alike.
//
// Concurrency: a Definition does not change after Configure. Durability: Pack writes its file atomically.
package jobfile

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/project/python"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/sql/udf"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/taskmanager/pack"
)

// A Definition is a *flowjob.Flow or a *sqljob.Job. params are the parameters of a command line. An SQL job has
// their values in its plan, and looks only at their names.
type Definition interface {
	// Pipeline returns the job's name, and Code tells its versions from other jobs and from its replays.
	Pipeline() string
	Code() string
	// Source returns what the user wrote, and Text what the pack keeps.
	Source() []byte
	Text() []byte
	// Functions returns the Python functions that Source uses, and Python their runtime.
	Functions() udf.Bundle
	Python() *udf.Runtime
	// Connectors returns the connectors that the job was compiled with.
	Connectors() *spec.Registry

	// Given returns those of some parameters that the job has. Parameters adds the defaults of the others.
	Given(params map[string]string) map[string]string
	Parameters(params map[string]string) map[string]string

	Plan(params map[string]string) (*plan.Plan, error)
	Explain(params map[string]string) ([]flowjob.Part, error)
	// Outline returns the step that each operator of the graph serves.
	Outline(params map[string]string) (map[dataflow.OperatorID]*exec.Step, error)
	// Warnings returns what is valid but may not be meant.
	Warnings() flowjob.Faults

	// Configure takes the settings of the process that runs the job, before Build.
	Configure(settings map[string]string) error
	Build(params map[string]string) (spi.Job, error)

	// Cases returns the job's tests, which run TestJob. They need not expect the columns that Marks names.
	Cases() ([]flowjob.Case, error)
	TestJob(params map[string]string) (spi.Job, error)
	TestJobAt(params map[string]string, now int64) (spi.Job, error)
	Marks() []string

	// Errors returns the sink of the dead letters. Redirect and Back return those that can be replayed, and a sentence
	// for each kind that cannot. Again returns the text of the job that replays them.
	Errors(params map[string]string) (stream.Sink, error)
	Redirect(params map[string]string, all []flowjob.Refusal, at string) (can []flowjob.Refusal, stay []string, err error)
	Back(params map[string]string, all []flowjob.Refusal, apart bool) (can []flowjob.Refusal, stay []string, err error)
	Again(all []flowjob.Refusal) ([]byte, error)
}

// IsFlow reports whether a path has the extension of a flow.
func IsFlow(path string) bool {
	ext := strings.ToLower(filepath.Ext(path))
	return ext == ".yaml" || ext == ".yml"
}

// IsSQL reports whether a path has the extension of an SQL file.
func IsSQL(path string) bool { return strings.EqualFold(filepath.Ext(path), ".sql") }

// RunsSQL reports whether the job of a file is compiled from SQL. A project translates a pipeline in Python to that.
func RunsSQL(path string) bool { return IsSQL(path) || filepath.Ext(path) == ".py" }

// NameOf returns the name of the job in a text without compiling it, or "".
func NameOf(path string, text []byte) string {
	if RunsSQL(path) {
		return sqljob.NameOf(path, text)
	}
	var file struct{ Flow string }
	_ = yaml.Unmarshal(flowjob.Written(text), &file) // Compile reports the mistakes
	return file.Flow
}

// Read compiles the file at a path: as an SQL job if it has that extension, and otherwise as a flow. Mistakes in the
// file are flowjob.Faults. An SQL job is planned with params and the tables of the lake. A file in a project has its
// language and its functions.
func Read(
	ctx context.Context, connectors *spec.Registry, path string, params map[string]string, lake sqljob.Lake,
) (Definition, error) {
	if RunsSQL(path) && !IsSQL(path) {
		return nil, fmt.Errorf("%s is no pipeline of a project", path)
	}
	text, err := charset.ReadFile(path)
	if err != nil {
		return nil, err
	}
	functions, err := python.Find(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	tables := sqljob.TablesOf(ctx, connectors.LakeStores(), lake)
	o := Options{Params: params, Tables: tables, Files: sqljob.SampleFiles(ctx, connectors, ".")}
	return Compile(ctx, connectors, path, text, o.In(functions))
}

// Options are what a file needs from its surroundings.
type Options struct {
	Params    map[string]string // may have more than the file has
	Tables    streaming.Lake    // that an SQL job reads without declaring them
	Existing  streaming.Lake    // as sqljob.Options has it
	Peers     []string          // likewise
	Functions *udf.Library      // of the project; may be nil
	Language  schedule.Language // of the project

	ReadFile func(path string) ([]byte, error) // as flowjob.Options has it
	Files    streaming.FileSampler             // as sqljob.Options has it

	DeclaresIndexes bool // as sqljob.Options has it
}

// In returns the options with the functions and the language of a project, which may be nil.
func (o Options) In(project *python.Library) Options {
	o.Functions, o.Language = project.Functions(), project.Language()
	return o
}

// ForFlow returns what a flow needs of the options.
func (o Options) ForFlow(connectors *spec.Registry) flowjob.Options {
	return flowjob.Options{
		Connectors: connectors, Functions: o.Functions, Lake: o.Tables, ReadFile: o.ReadFile,
		Dialect: o.Language.JobDialect(), Session: o.Language.Settings,
	}
}

func (o Options) forSQL(connectors *spec.Registry) sqljob.Options {
	return sqljob.Options{
		Connectors: connectors, Tables: o.Tables, Existing: o.Existing, Params: o.Params, Files: o.Files,
		Library: o.Functions, Dialect: o.Language.JobDialect(), Session: o.Language.Settings,
		Peers: o.Peers, DeclaresIndexes: o.DeclaresIndexes,
		TimeTravel: o.Language.TimeTravel,
	}
}

// Compile is Read for the text of the file.
func Compile(ctx context.Context, connectors *spec.Registry, path string, text []byte, o Options) (Definition, error) {
	if RunsSQL(path) {
		return definition(sqljob.Compile(ctx, path, text, o.forSQL(connectors)))
	}
	return definition(flowjob.ParseIn(o.ForFlow(connectors), path, text))
}

// Same reports whether two definitions have the same source text, language and versions of the functions that they use,
// whatever the stored plan of an SQL job has from its past.
func Same(a, b Definition) bool { return bytes.Equal(version(a), version(b)) }

// version returns what tells the versions of a job apart.
func version(d Definition) []byte {
	text := slices.Clip(d.Source())
	for _, f := range d.Functions() {
		text = append(text, "\x00"+f.ID()...)
	}
	if j, ok := d.(*sqljob.Job); ok && j.Language != (sqljob.Language{}) {
		text = fmt.Appendf(text, "\x00%s %t %s", j.Dialect, j.NonANSI, j.Zone)
	}
	if j, ok := d.(*sqljob.Job); ok && j.TimeTravel != 0 {
		text = fmt.Appendf(text, "\x00time travel %d", j.TimeTravel)
	}
	if j, ok := d.(*sqljob.Job); ok && j.Routines != nil {
		text = fmt.Appendf(text, "\x00%q", j.Routines)
	}
	if j, ok := d.(*sqljob.Job); ok && j.Abandoned {
		text = append(text, "\x00abandoned"...)
	}
	return text
}

// Open reads what Definition.Text returned. file names a flow in its faults.
func Open(connectors *spec.Registry, file string, text []byte) (Definition, error) {
	if sqljob.IsStored(text) {
		return definition(sqljob.Open(connectors, text))
	}
	return definition(flowjob.Open(connectors, file, text))
}

// definition keeps a nil pointer out of the interface.
func definition[D Definition](d D, err error) (Definition, error) {
	if err != nil {
		return nil, err
	}
	return d, nil
}

// OpenPack returns the job in a pack, or nil if that is a Go job.
func OpenPack(connectors *spec.Registry, path string) (Definition, error) {
	m, err := pack.Peek(path)
	if err != nil || !m.IsText() {
		return nil, err
	}
	file, text, err := pack.ReadText(path, m)
	if err != nil {
		return nil, err
	}
	return Open(connectors, file, text)
}

// Loader returns what opens the packs of a process with these settings.
func Loader(connectors *spec.Registry, settings map[string]string) pack.TextFunc {
	return func(file string, text []byte) (func(params map[string]string) (spi.Job, error), error) {
		d, err := Open(connectors, file, text)
		if err != nil {
			return nil, err
		}
		return d.Build, d.Configure(settings)
	}
}

// Pack writes the pack of a job to a path. It signs the pack if keyFile is not empty.
func Pack(d Definition, to, keyFile string) error {
	job, err := d.Build(nil)
	if err != nil {
		return err
	}
	t := pack.Text{Kind: pack.KindFlow, Name: d.Code(), Content: d.Text(), Source: version(d)}
	if sqljob.IsStored(t.Content) {
		t.Kind = pack.KindSQL
	}
	if t.Graph, err = pack.Describe(job); err != nil {
		return err
	}
	return pack.WriteText(to, t, keyFile)
}
