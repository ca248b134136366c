package pipeline

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/internal/syntax"
)

// A File is an SQL file of a project.
type File struct {
	Name string // its path in the project, with slashes
	Text string // Link replaces it with the text of the file's job
	// OnlyLends says that the file is no job. It joins a pipeline only if that reads one of its views.
	OnlyLends bool

	// The rest is set by Link.
	InPipeline bool
	Views      []string // the materialized views and streaming tables of Text, if InPipeline
	Peers      []string // those of the other jobs that have a copy of one of its views

	written  string
	script   *Script
	mayJoin  bool // it has only statements that a pipeline has
	own, job []*unit
	copies   []origin
}

// An origin says where the lines of a job's text come from, from one line on.
type origin struct {
	line     int
	file     string
	fileLine int
}

// A unit is a statement that defines a table, a view or a flow.
type unit struct {
	syntax.Statement
	file   *File
	home   *File   // whose job runs it; nil for a view that is read, which each of its readers gets
	inputs []*unit // the definitions that it names
}

func (u *unit) isView() bool {
	_, ok := u.Statement.(*syntax.CreateView)
	return ok
}

// Link makes each file of a pipeline a complete job. In Databricks all files share their names, and in Weir only the
// stored tables are shared. So Link appends to a file the flows into its tables and the views that it reads, and makes
// one job of files that read from each other. It changes no other file. isTable reports whether something other than
// these files provides a table.
func Link(files []*File, params map[string]string, isTable func(name string) bool) {
	parsed := make([]*syntax.Pipeline, len(files))
	for i, f := range files {
		f.written, parsed[i] = f.Text, syntax.ParsePipeline(f.Text, nil)
		f.mayJoin = !slices.ContainsFunc(parsed[i].Statements, isForeign) && !(f.OnlyLends && parsed[i].Mistakes != nil)
		f.InPipeline = !f.OnlyLends && isPipeline(parsed[i], params) && !slices.ContainsFunc(parsed[i].Statements, setsFlink)
	}
	if !slices.ContainsFunc(files, func(f *File) bool { return f.InPipeline }) {
		return
	}
	var units []*unit
	for i, f := range files {
		f.script = read(f.Text, parsed[i], params)
		for _, s := range f.script.Statements {
			if _, isFlow := s.(*syntax.CreateFlow); isFlow || defined(s) != nil || Tables(s) != nil {
				f.own = append(f.own, &unit{Statement: s, file: f, home: f})
			}
		}
		units = append(units, f.own...)
	}
	connect(units, isTable)
	files = slices.DeleteFunc(slices.Clone(files), func(f *File) bool { return !f.InPipeline })
	units = slices.DeleteFunc(units, func(u *unit) bool { return !u.file.InPipeline })
	assign(files, units)
	for _, f := range files {
		if first := f.firstOfCycle(files); first != f {
			for _, u := range f.job {
				if u.home == f {
					u.home = first
				}
			}
			assign(files, units)
		}
	}
	for _, f := range files {
		f.write()
		f.nameJob(files)
	}
	for _, f := range files {
		shared := func(u *unit) bool { return slices.Contains(f.job, u) }
		for _, other := range files {
			if other != f && slices.ContainsFunc(other.job, shared) {
				f.Peers = append(f.Peers, other.Views...)
			}
		}
	}
}

func setsFlink(s syntax.Statement) bool {
	set, ok := s.(*syntax.Set)
	return ok && set.Option.Key == "sql.dialect" && strings.EqualFold(set.Option.Value, "flink")
}

// isForeign reports whether a statement shows that its file was not written for a pipeline.
func isForeign(s syntax.Statement) bool {
	switch s.(type) {
	case *syntax.CreateMaterialized, *syntax.CreateView, *syntax.CreateFlow, *syntax.Use, *syntax.UseCatalog, *syntax.Set,
		*syntax.CreateIndex:
		return isScheduled(s) || setsFlink(s)
	}
	return true
}

// connect finds the inputs of units, and adds to the pipeline the files that read from it or that it needs.
func connect(units []*unit, isTable func(name string) bool) {
	definitions := map[string][]*unit{}
	for _, u := range units {
		name := key(defined(u.Statement))
		definitions[name] = append(definitions[name], u)
	}
	// find prefers the reader's own definition, then a stored table, and then the only view of that name.
	find := func(reader *unit, name syntax.Name) *unit {
		var table *unit
		var views []*unit
		for _, u := range definitions[key(name)] {
			switch {
			case u.file == reader.file:
				return u
			case isStored(u.Statement):
				table = u
			case u.isView() && (u.file.mayJoin || u.file.InPipeline):
				views = append(views, u)
			}
		}
		if table == nil && len(views) == 1 && !isTable(name.String()) {
			return views[0]
		}
		return table
	}
	pulls := map[*File][]*File{}
	for _, u := range units {
		for _, t := range Tables(u.Statement) {
			input := find(u, t.Name)
			if input == nil && len(t.Name) == 2 && t.Name[0].From == t.Name[0].To { // USE has added the schema
				input = find(u, t.Name[1:])
			}
			if input == nil {
				continue
			}
			u.inputs = append(u.inputs, input)
			if !u.file.OnlyLends {
				pulls[input.file] = append(pulls[input.file], u.file)
			}
			if input.isView() || input.file.script.catalogs[key(t.Name)] != "" {
				pulls[u.file] = append(pulls[u.file], input.file)
			}
		}
		if flow, ok := u.Statement.(*syntax.CreateFlow); ok && u.file.InPipeline {
			target := find(u, flow.Target)
			if target != nil && !slices.ContainsFunc(target.file.script.Statements, setsFlink) {
				u.home, target.file.InPipeline = target.file, true
			}
		}
	}
	var spread func(f *File)
	spread = func(f *File) {
		for _, other := range pulls[f] {
			if f.InPipeline && other.mayJoin && !other.InPipeline {
				other.InPipeline = true
				spread(other)
			}
		}
	}
	for f := range pulls {
		spread(f)
	}
}

// assign gives each file the units of its job, in the order of the project.
func assign(files []*File, units []*unit) {
	for _, u := range units {
		for _, input := range u.inputs {
			if input.isView() && input.file != u.home && input != u && u.home != nil {
				input.home = nil
			}
		}
	}
	for _, f := range files {
		needed := map[*unit]bool{}
		var need func(u *unit)
		need = func(u *unit) {
			needed[u] = true
			for _, input := range u.inputs {
				if !isStored(input.Statement) && !needed[input] {
					need(input)
				}
			}
		}
		for _, u := range units {
			if u.home == f {
				need(u)
			}
		}
		f.job = slices.DeleteFunc(slices.Clone(units), func(u *unit) bool { return !needed[u] })
	}
}

// upstream adds the files whose tables the job of f reads, directly or not, to a set and returns that.
func (f *File) upstream(found map[*File]bool) map[*File]bool {
	for _, u := range f.job {
		for _, input := range u.inputs {
			if isStored(input.Statement) && !found[input.home] {
				found[input.home] = true
				input.home.upstream(found)
			}
		}
	}
	return found
}

// firstOfCycle returns the first of the files that are both upstream and downstream of f, which may be f.
func (f *File) firstOfCycle(files []*File) *File {
	inputs := f.upstream(map[*File]bool{})
	return files[slices.IndexFunc(files, func(other *File) bool {
		return other == f || inputs[other] && other.upstream(map[*File]bool{})[f]
	})]
}

// write sets the text of the file's job. Its own statements keep their lines and columns.
func (f *File) write() {
	for _, u := range slices.Backward(f.own) {
		if at := u.Pos(); !slices.Contains(f.job, u) {
			f.Text = f.Text[:at.From] + strings.Map(blank, at.Of(f.Text)) + f.Text[at.To:]
		}
	}
	f.Text += "\n;SET '" + syntaxSetting + "' = '" + pipelineSyntax + "';\n"
	from := f
	for _, u := range f.job {
		if view, ok := u.Statement.(*syntax.CreateMaterialized); ok {
			f.Views = append(f.Views, view.View.String())
		}
		if u.file == f {
			continue
		}
		for _, s := range u.file.script.Statements {
			if set, ok := s.(*syntax.Set); ok && u.file != from && !slices.Contains(ownSettings, set.Option.Key) {
				f.appendCopy(u.file, s)
			}
		}
		f.copyFunctions(u)
		from = u.file
		f.Text += "USE SCHEMA " + quoteName(from.script.schemas[u.Pos().From]) + ";\n"
		f.appendCopy(from, u)
	}
}

// copyFunctions gives the file the PySpark UDFs that a statement of another file calls, unless it has them.
func (f *File) copyFunctions(u *unit) {
	for _, s := range u.file.script.Statements {
		function, ok := s.(*syntax.CreateFunction)
		calls := ok && function.PySpark && strings.Contains(u.Pos().Of(u.file.written), function.Name.Name)
		if calls && !strings.Contains(f.Text, s.Pos().Of(u.file.written)) {
			f.appendCopy(u.file, s)
		}
	}
}

const nameSetting = "pipeline.name"

// ownSettings do not follow a statement into the job of another file.
var ownSettings = []string{nameSetting, "sql.dialect", schemaParameter}

func blank(r rune) rune {
	if r == '\n' {
		return r
	}
	return ' '
}

func (f *File) appendCopy(from *File, statement syntax.Node) {
	before := from.written[:statement.Pos().From]
	f.copies = append(f.copies, origin{1 + strings.Count(f.Text, "\n"), from.Name, 1 + strings.Count(before, "\n")})
	indent := utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:])
	f.Text += strings.Repeat(" ", indent) + statement.Pos().Of(from.written) + ";\n"
}

// Locate returns the name of the file and the line from which a line of Text comes.
func (f *File) Locate(line int) (string, int) {
	for _, o := range slices.Backward(f.copies) {
		if line >= o.line {
			return o.file, o.fileLine + line - o.line
		}
	}
	return f.Name, line
}

// nameJob names the job after the folders of its file too, if another file has the same name: bronze/orders.sql and
// silver/orders.sql become bronze_orders and silver_orders.
func (f *File) nameJob(files []*File) {
	if f.namesJob() {
		return
	}
	segments := strings.Split(f.Name, "/")
	first := len(segments) - 1
	ambiguous := func(other *File) bool {
		return other != f && !other.OnlyLends && !other.namesJob() &&
			strings.HasSuffix("/"+stem(other.Name), "/"+stem(path.Join(segments[first:]...)))
	}
	for first > 0 && slices.ContainsFunc(files, ambiguous) {
		first--
	}
	name := JobName(strings.Join(segments[first:], "_"))
	if path.Ext(f.Name) == ".py" && slices.ContainsFunc(files, ambiguous) { // an SQL file differs only in that
		name += "_py"
	}
	if name != JobName(path.Base(f.Name)) {
		f.Text += "SET '" + nameSetting + "' = " + quoteString(name) + ";\n"
	}
}

func stem(file string) string { return strings.TrimSuffix(file, path.Ext(file)) }

func (f *File) namesJob() bool {
	return slices.ContainsFunc(f.script.Statements, func(s syntax.Statement) bool {
		set, ok := s.(*syntax.Set)
		return ok && set.Option.Key == nameSetting
	})
}

var notInName = regexp.MustCompile(`^[^A-Za-z0-9]+|[^A-Za-z0-9_.-]+`)

// JobName returns the name that a job has by default, given the name of its file.
func JobName(file string) string {
	return strings.TrimPrefix(notInName.ReplaceAllString(strings.TrimSuffix(file, path.Ext(file)), "_"), "_")
}
