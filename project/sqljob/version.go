package sqljob

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/sql/udf"
)

// A file in the dialect spark that names no version may be a new job, which gets version 2, or one that an earlier
// release started, which stays on version 1. Its text does not tell, so it is planned in both.
//
// Compile takes version 1 if the file's tables were made with it. Otherwise the job has version 2, and carries the
// other plan. The job manager takes that one if the previous job or the checkpoint has version 1. It is the other way
// round for a file whose arithmetic would overflow only in version 2.

const leaveVersion1 = "SET '" + streaming.VersionSetting + "' = '2' moves it to the SQL of batch queries and " +
	"rebuilds the views that differ, and '1' keeps it without this note"

// compileVersions returns the compiled file, and its plan in the other version if it may still need that.
func compileVersions(path, sql string, o Options) (chosen *streaming.Job, other *plan.Plan, err error) {
	tables := &rememberedTables{lake: o.Tables, known: map[string]foundTable{}, functions: map[string]foundFunction{}}
	existing := &rememberedTables{lake: o.Existing, known: map[string]foundTable{}}
	compile := func(v streaming.Version) (*streaming.Job, error) {
		return streaming.Compile(path, sql, streaming.Options{
			Connectors: o.Connectors, Dialect: o.Dialect, Version: v, Session: o.Session,
			Lake: tables, Params: o.Params, Library: o.Library, TimeFilters: o.timeFilters,
			Files: o.Files, Existing: existing, Peers: o.Peers, TimeTravel: o.TimeTravel,
		})
	}
	next, err := compile(o.version)
	if o.version != 0 || err == nil && (next.Dialect != dialect.Spark || next.Settings[streaming.VersionSetting] != "") {
		return next, nil, err
	}
	old, oldErr := compile(streaming.Version1)
	if oldErr != nil {
		return next, nil, err
	}
	found, lakeErr := versionOfTables(existing, old, next)
	refusal, refused := errors.AsType[*syntax.Error](err)
	switch {
	case refused && found != streaming.Version2:
		warnAt(old, sql, refusal.Pos,
			"the job runs in version 1 of the dialect spark, because version 2 refuses this: %s", refusal.Message)
		return old, nil, nil
	case err != nil:
		return nil, nil, err
	}
	for _, v := range next.Views {
		if lakeErr != nil && v.Syntax.Schedule != nil { // no job manager corrects the choice
			warnAt(next, sql, v.Syntax.From, "%s is taken for a new view in version 2 of the dialect spark, "+
				"because the lake cannot be read (%v): SET '%s' to be sure", v.Name, lakeErr, streaming.VersionSetting)
		}
	}
	chosen, other = chooseVersion(sql, old, next, found)
	return chosen, other, nil
}

// chooseVersion decides for a file that both versions accept, and warns of their differences. found is the version of
// its tables, or 0.
func chooseVersion(
	sql string, old, next *streaming.Job, found streaming.Version,
) (chosen *streaming.Job, other *plan.Plan) {
	chosen, other = next, old.Plan
	if found == streaming.Version1 {
		chosen, other = old, nil
	}
	differing := firstDifference(old.Plan, next.Plan)
	if differing == nil {
		return chosen, other
	}
	file, ranks := parseFile(sql), intArithmeticOfRanks(old.Plan, next.Plan)
	differences := differencesOf(file, old, next, ranks)
	pos, overflows := ranks.firstOverflow()
	switch {
	case found == streaming.Version1:
		warnAt(old, sql, differing.Pos, "%s", staysOnVersion1(differing))
		differences.warn(old, sql, streaming.Version1)
	case found == 0 && overflows:
		chosen, other = old, next.Plan
		warnAt(old, sql, pos, "a new job runs in version 1 of the dialect spark, because %s overflows in version 2, "+
			"where a rank is an INT: cast the rank to BIGINT, or SET '%s' = '1' to end this warning",
			file.arithmeticAt(pos), streaming.VersionSetting)
		delete(differences, pos)
		differences.warn(old, sql, streaming.Version1)
	default:
		differences.warn(next, sql, streaming.Version2)
	}
	return chosen, other
}

func staysOnVersion1(o *change.Output) string {
	return fmt.Sprintf("the job stays on version 1 of the dialect spark, in which %s may have other types or values: %s",
		o.Table, leaveVersion1)
}

// versionOfTables returns the version in which the existing outputs of a file were made, or 0 if they do not tell. old
// and next are the file in both versions, and next may be nil.
func versionOfTables(lake streaming.Lake, old, next *streaming.Job) (streaming.Version, error) {
	for _, v := range old.Views {
		switch t, err := lake.Table(v.Name); {
		case err != nil:
			return 0, err
		case t != nil && t.Definition != "":
			return streaming.VersionOf(t.Definition), nil
		}
	}
	for i, insert := range old.Inserts { // CREATE TABLE AS has the types of its query
		sink, rows := insert.Node.Op.(plan.Write).Sink, insert.Node.Schema
		if next == nil || sink.Name != "delta" || hasColumns(next.Inserts[i].Node.Schema, rows) {
			continue
		}
		switch t, err := lake.Table(spec.Values(sink.Options).Text("table")); {
		case err != nil:
			return 0, err
		case t != nil && hasColumns(t.Schema, rows):
			return streaming.Version1, nil
		case t != nil && hasColumns(t.Schema, next.Inserts[i].Node.Schema):
			return streaming.Version2, nil
		}
	}
	return 0, nil
}

// hasColumns reports whether a schema has all columns of another, with their types.
func hasColumns(s, of *column.Schema) bool {
	return !slices.ContainsFunc(of.Fields, func(f column.Field) bool {
		i := s.Index(f.Name)
		return i < 0 || !s.Fields[i].Type.Equal(f.Type)
	})
}

// firstDifference returns the first output of a plan that another plan of the same file computes differently, or nil.
func firstDifference(p, other *plan.Plan) *change.Output {
	meanings, others := optimize.Meanings(slices.Concat(p.Nodes, other.Nodes)), change.OutputsOf(other)
	for i, o := range change.OutputsOf(p) {
		if meanings[o.Node].All != meanings[others[i].Node].All {
			return &o
		}
	}
	return nil
}

// InVersionOf returns the job in the version of the dialect spark that a previous job has, if it has that plan.
// previous may be nil.
func (j *Job) InVersionOf(previous *Job) *Job {
	wanted := j.DialectVersion
	if previous != nil {
		wanted = previous.DialectVersion
	}
	if wanted == streaming.Version2 {
		return cmp.Or(j.version2, j)
	}
	return cmp.Or(j.version1, j)
}

// Identity returns Text as it is in version 1, if the job has that plan. It does not change when Weir is upgraded.
func (j *Job) Identity() []byte { return cmp.Or(j.version1, j).stored }

// inVersionOfGraph is InVersionOf for a job of which only the graph is known. The definition of a view has its version.
// Without views, it is that of the plan whose nodes the graph has.
func (j *Job) inVersionOfGraph(g *dataflow.Graph) *Job {
	if j.version1 == nil {
		return j
	}
	names, version2 := map[string]bool{}, cmp.Or(j.version2, j)
	for _, op := range g.Operators {
		if d, isView := change.DeclarationOf(&op); isView && streaming.VersionOf(d.Definition) == streaming.Version2 {
			return version2
		} else if isView {
			return j.version1
		}
		names[optimize.BaseName(string(op.Name))] = true
	}
	found := func(j *Job) (n int) {
		for _, node := range j.plan.Nodes {
			if names[node.Name] {
				n++
			}
		}
		return n
	}
	if found(j.version1) > found(version2) {
		return j.version1
	}
	return version2
}

// rememberedTables asks a lake once for each table and function, so that both versions are planned with the same.
type rememberedTables struct {
	lake      streaming.Lake
	known     map[string]foundTable
	functions map[string]foundFunction
}

type foundFunction struct {
	routine *udf.Routine
	err     error
}

type foundTable struct {
	table *streaming.LakeTable
	err   error
}

// Table implements streaming.Lake.
func (r *rememberedTables) Table(name string) (*streaming.LakeTable, error) {
	found, ok := r.known[name]
	if !ok {
		found.table, found.err = r.lake.Table(name)
		r.known[name] = found
	}
	return found.table, found.err
}

// Function implements streaming.FunctionLake.
func (r *rememberedTables) Function(name string) (*udf.Routine, error) {
	found, ok := r.functions[name]
	if !ok {
		found.routine, found.err = streaming.FunctionOf(r.lake, name)
		r.functions[name] = found
	}
	return found.routine, found.err
}
