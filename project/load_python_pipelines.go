package project

import (
	"bytes"
	"cmp"
	"errors"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/pypipeline"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/sql/udf"
)

var (
	importsPipelines = regexp.MustCompile(`(?m)^[ \t]*((import|from) +(dlt|pyspark\.pipelines)\b|` +
		`from +pyspark +import\b.*\bpipelines\b)|^@(dlt|dp)\.`)
	pipelineSpec = regexp.MustCompile(`(?ms)^libraries *:.*\bglob *:`)
	pythonCode   = regexp.MustCompile(`(?m)^[ \t]*[^#\s]`)
	magicCell    = regexp.MustCompile(`(?m)^# MAGIC +%(run|sql|scala|sh)\b`)
)

// A translator replaces the text of each pipeline in Python with SQL. It is the lake in which the inputs of their
// DataFrames are found, and so knows the datasets of both languages before any job is compiled.
type translator struct {
	l         *loader
	pipelines []*pypipeline.Pipeline
	of        map[string]*pypipeline.Pipeline // by path; also for the SQL files of a specification
	session   *pypipeline.Session

	stored, views map[api.Dataset]sqlDefinition
	described     map[api.Dataset]description

	fallbacks yamlfile.Faults // see pypipeline.Fault
}

// An sqlDefinition is the text of an SQL file, and a name that it defines.
type sqlDefinition struct {
	script string
	name   syntax.Name
}

type description struct {
	table *streaming.LakeTable
	err   error
}

// findPipelines makes jobs of the Python files that declare datasets. It comes after the DAGs, since a script that one
// of them ships may import a package that is also named dlt.
func (t *translator) findPipelines() {
	l := t.l
	t.of, t.pipelines = map[string]*pypipeline.Pipeline{}, []*pypipeline.Pipeline{pypipeline.New(l.Params["pipelines.schema"])}
	for _, s := range l.files[strayFile] {
		if !jobfile.IsFlow(s.File) || l.used[s.Path] || !pipelineSpec.Match(s.text) {
			continue
		}
		l.used[s.Path] = true
		if p, err := pypipeline.ReadSpec(s.File, s.text); !l.failed(s, err) {
			t.pipelines = append(t.pipelines, p)
		}
	}
	specOf := func(s source) int {
		return slices.IndexFunc(t.pipelines, func(p *pypipeline.Pipeline) bool { return p.Includes(s.File) })
	}
	if l.Config.OnlyPipeline { // Spark would not look at the others
		for kind := range l.files {
			l.files[kind] = slices.DeleteFunc(l.files[kind], func(s source) bool { return specOf(s) < 0 })
		}
	}
	// Beside a pipeline, an __init__.py or a file of only comments is harmless to run, and would otherwise be a mistake.
	var modules []string
	for found := -1; found != len(t.of); { // a file may declare its datasets through a module that is found later
		found = len(t.of)
		importsModule := regexp.MustCompile(`(?m)^[ \t]*(from|import) .*\b(` + strings.Join(modules, "|") + `)\b`)
		for _, s := range slices.Concat(l.files[jobFile], l.files[strayFile]) {
			module, isPython := strings.CutSuffix(path.Base(s.File), ".py")
			declares := importsPipelines.Match(s.text) ||
				modules != nil && (importsModule.Match(s.text) || module == "__init__" || !pythonCode.Match(s.text))
			isRestored := bytes.HasPrefix(s.text, []byte(pypipeline.Mark))
			if spec := specOf(s); !l.used[s.Path] && !isRestored && jobfile.RunsSQL(s.File) && (spec >= 0 || isPython && declares) {
				t.add(s, t.pipelines[max(spec, 0)])
				modules = append(modules, regexp.QuoteMeta(module))
			}
		}
	}
	var files []string
	for _, s := range l.files[jobFile] {
		files = append(files, s.File)
	}
	for _, p := range t.pipelines {
		for _, pattern := range p.Unmatched(files) {
			cause := " matches no file in Python or SQL: name a file, or a folder with /** behind it"
			if strings.HasPrefix(pattern, "../") {
				cause = " is outside the project: put a weir.yaml in a folder that has both it and this file"
			}
			f := yamlfile.Fault{File: l.Config.Path(p.Spec), Line: 1, Column: 1, Text: "the library " + pattern + cause}
			if l.Config.OnlyPipeline { // nothing else would find the files that were meant
				l.report(f)
			} else {
				l.Warnings = append(l.Warnings, f)
			}
		}
	}
}

func (t *translator) add(s source, p *pypipeline.Pipeline) {
	l := t.l
	t.of[s.Path], l.used[s.Path] = p, true
	if !slices.ContainsFunc(l.files[jobFile], func(j source) bool { return j.Path == s.Path }) {
		l.files[jobFile] = append(l.files[jobFile], s)
	}
	if jobfile.IsSQL(s.File) {
		return
	}
	p.Files = append(p.Files, s.File)
	if magicCell.Match(s.text) {
		l.Warnings = append(l.Warnings, s.fault(nil, "the notebook's cells in other languages are comments here: "+
			"move them to files of their own"))
	}
}

// translate runs the Python files. The tables of all jobs that are not SQL must be known.
func (t *translator) translate() {
	l := t.l
	var result pypipeline.Result
	if slices.ContainsFunc(t.pipelines, func(p *pypipeline.Pipeline) bool { return p.Files != nil }) {
		var err error
		if result, err = t.run(); err != nil {
			l.report(yamlfile.Fault{File: l.Config.Dir, Line: 1, Column: 1, Text: err.Error()})
		}
	}
	for _, f := range result.Faults {
		if f.File, f.Column = l.Config.Path(f.File), 1; f.Fallback {
			t.fallbacks = append(t.fallbacks, f.Fault)
		} else {
			l.report(f.Fault)
		}
	}
	for _, module := range result.Modules {
		l.used[l.Config.Path(module)] = true
	}
	for i, s := range l.files[jobFile] {
		if !jobfile.RunsSQL(s.File) {
			continue
		}
		text := t.textOf(s)
		if p := t.of[s.Path]; p != nil && !jobfile.IsSQL(s.File) {
			text = result.Text(s.File, p)
		}
		if t.session != nil { // a file in SQL may call what Python has registered
			text = t.session.WithFunctions(text)
		}
		l.files[jobFile][i].text, l.byPath[s.Path].text = []byte(text), []byte(text)
	}
	for _, p := range t.pipelines {
		for _, key := range p.Ignored() {
			l.Warnings = append(l.Warnings, yamlfile.Fault{File: l.Config.Path(cmp.Or(p.Spec, ".")), Line: 1, Column: 1,
				Text: "the setting " + key + " has no effect on a pipeline here: remove it"})
		}
	}
}

// textOf returns an SQL file with what the specification of its pipeline adds.
func (t *translator) textOf(s source) string {
	if p := t.of[s.Path]; p != nil {
		return string(s.text) + p.Settings()
	}
	return string(s.text)
}

func (t *translator) run() (pypipeline.Result, error) {
	l := t.l
	t.stored, t.views = map[api.Dataset]sqlDefinition{}, map[api.Dataset]sqlDefinition{}
	t.described = map[api.Dataset]description{}
	for _, s := range slices.Concat(l.files[jobFile], l.files[strayFile]) {
		if jobfile.IsSQL(s.File) {
			t.index(t.textOf(s))
		}
	}
	if l.options.Python == nil {
		return pypipeline.Result{}, errors.New("a pipeline in Python cannot be run here: use weir apply")
	}
	cmd, err := l.options.Python(l.ctx, l.functions.Requirements())
	if err != nil {
		return pypipeline.Result{}, err
	}
	cmd.Dir = l.Config.Dir
	t.session = pypipeline.NewSession(pypipeline.Options{
		Params: l.Params, Settings: l.Config.Language.Settings, Library: l.functions.Functions(), Describe: t.describe,
	})
	defer t.session.Close()
	if err := t.session.Start(cmd, t.pipelines); err != nil {
		return pypipeline.Result{}, err
	}
	return t.session.Finish()
}

// index notes what an SQL file defines.
func (t *translator) index(script string) {
	stored, views := streaming.Defined(script, t.l.Params)
	for _, name := range stored {
		if d := lineage.Table(name.String()); t.stored[d].script != script { // its flows may be in several files
			t.stored[d] = sqlDefinition{t.stored[d].script + script + "\n;", name}
		}
	}
	for _, name := range views {
		t.views[lineage.Table(name[len(name)-1].Name)] = sqlDefinition{script, name}
	}
	for table, name := range insertedIn([]byte(script)) {
		t.stored[table] = sqlDefinition{script, name}
	}
}

func (t *translator) describe(script string, name syntax.Name) ([]column.Field, error) {
	l := t.l
	return streaming.Describe(t.session.WithFunctions(script), name, streaming.Options{
		Connectors: l.connectors, Dialect: l.Config.Language.JobDialect(), Session: l.Config.Language.Settings,
		Lake: t, Params: l.Params, Library: l.functions.Functions(), Files: l.sampler,
		Existing: l.options.Lake, Peers: t.session.Tables,
	})
}

// Table implements streaming.Lake.
func (t *translator) Table(name string) (*streaming.LakeTable, error) {
	d := lineage.Table(name)
	is, known := t.described[d]
	if !known {
		t.described[d] = description{} // a cycle ends here, and the compiler reports it
		is.table, is.err = t.find(d, name)
		t.described[d] = is
	}
	return is.table, is.err
}

// find prefers a stored table to a temporary view, as pipeline.Link does.
func (t *translator) find(d api.Dataset, name string) (*streaming.LakeTable, error) {
	script, defined, err := t.session.Define(strings.ToLower(d.Name))
	found := sqlDefinition{t.stored[d].script + script, t.stored[d].name}
	if defined != "" {
		found.name = syntax.NewName(strings.Split(defined, ".")...)
	}
	if _, isDeclared := t.l.declared[d]; found.name == nil && !isDeclared && t.l.tables[d] == nil {
		found = t.views[lineage.Table(d.Name[strings.LastIndex(d.Name, ".")+1:])]
	}
	switch {
	case err != nil:
		return nil, err
	case found.name == nil:
		return (&tableFinder{loader: t.l}).Table(name)
	}
	fields, err := t.describe(found.script, found.name)
	if err != nil {
		return nil, err
	}
	return &streaming.LakeTable{Schema: column.NewSchema(fields...)}, nil
}

// Function makes a translator a streaming.FunctionLake.
func (t *translator) Function(name string) (*udf.Routine, error) { return t.l.Function(name) }

// reportFallbacks reports the inputs that Python could not find, unless the compiler has said what is wrong.
func (t *translator) reportFallbacks() {
	if len(t.l.faults) == 0 && !t.l.hasUnplanned() {
		t.l.faults = t.fallbacks
	}
}
