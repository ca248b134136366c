package taskcheck

import (
	"fmt"
	"maps"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/sql/udf"
)

// A Table is what is known of a table's columns. A nil *Table has unknown columns.
type Table struct {
	Columns []column.Field // a Type is nil if it is not known
	Exact   bool           // the table cannot have further columns
}

// A Level says how sure a finding is.
type Level int

// The levels.
const (
	Mistake   Level = iota // the statement cannot run
	Doubt                  // it cannot run unless the lake has more than the project describes
	Unchecked              // nothing can be said about a part of it
)

// A Finding is about one place in the SQL of a task.
type Finding struct {
	Level   Level
	DAG     *schedule.DAG
	Task    *schedule.Task
	Text    string // the task's script, or its rules with one on each line
	Pos     int    // in Text
	Message string
}

// Options are what the tasks find in their project.
type Options struct {
	Table     func(api.Dataset) *Table // as jobs and the project file define it
	Functions *udf.Library             // may be nil
}

// A checker has what the tasks of all DAGs share.
type checker struct {
	Options
	shapers  map[api.Dataset]map[*schedule.Task]bool // the tasks that create or alter each table
	made     map[api.Dataset]*Table                  // as the only such task leaves it
	findings []Finding
}

// Check returns the findings about the sql and expect tasks of some DAGs, with at most one Unchecked for each task.
func Check(dags []*schedule.DAG, o Options) []Finding {
	c := &checker{Options: o, shapers: map[api.Dataset]map[*schedule.Task]bool{}, made: map[api.Dataset]*Table{}}
	c.pass(dags) // finds the shapers
	clear(c.made)
	c.pass(dags) // finds the tables that a later DAG makes for an earlier one
	c.pass(dags)
	return c.findings
}

func (c *checker) pass(dags []*schedule.DAG) {
	c.findings = nil
	for _, d := range dags {
		for _, t := range lineage.InOrder(d.Tasks) {
			if file, ok := t.SQLFile(); ok {
				c.newSession(d, t, d.Files[file]).script()
			} else if table, rules := t.Rules(); rules != nil {
				c.newSession(d, t, strings.Join(rules, "\n")).rules(table, rules)
			}
		}
	}
}

// A session follows the statements of one task.
type session struct {
	*checker
	dag     *schedule.DAG
	task    *schedule.Task
	text    string
	grammar syntax.Dialect
	start   int // of the current statement in text

	settings  dialect.Settings
	python    *udf.Scope
	routines  udf.Routines
	variables []string
	database  string // of USE
	evolves   bool   // writes may add columns
	lost      bool   // a statement was not understood, and may have changed any table
	noted     bool

	temporary map[string]*Table      // by name in lower case
	shaped    map[api.Dataset]*Table // by the statements so far
}

func (c *checker) newSession(d *schedule.DAG, t *schedule.Task, text string) *session {
	s := &session{
		checker: c, dag: d, task: t, text: text, grammar: t.SQLDialect(),
		settings: schedule.SettingsOf(t), python: udf.NewScope(c.Functions), routines: udf.Routines{},
		temporary: map[string]*Table{}, shaped: map[api.Dataset]*Table{},
	}
	maps.Copy(s.routines, c.Functions.Routines())
	return s
}

// add notes a finding at a position in the current statement.
func (s *session) add(level Level, pos int, message string) {
	pos = min(s.start+max(pos, 0), len(s.text))
	s.findings = append(s.findings, Finding{level, s.dag, s.task, s.text, pos, message})
}

func (s *session) report(certain bool, pos int, message string) {
	if certain {
		s.add(Mistake, pos, message)
	} else {
		s.add(Doubt, pos, message)
	}
}

func (s *session) cannotCheck(pos int, format string, args ...any) {
	if !s.noted {
		s.add(Unchecked, pos, fmt.Sprintf(format, args...))
	}
	s.noted = true
}

// find returns the table of a name as it is before the current statement.
func (s *session) find(name syntax.Name) *Table {
	if s.lost {
		return nil
	}
	if t, ok := s.temporary[lineage.TemporaryName(name)]; ok {
		return t
	}
	d := lineage.TableIn(s.database, name)
	if t, ok := s.shaped[d]; ok {
		return t
	}
	switch shapers, t := s.shapers[d], s.made[d]; {
	case shapers == nil:
		return s.Table(d)
	case len(shapers) > 1 || shapers[s.task] || t == nil || s.Table(d) != nil:
		return nil
	default:
		return t
	}
}

// shape notes that the current statement gives a table other columns.
func (s *session) shape(name syntax.Name, t *Table) {
	if _, ok := s.temporary[lineage.TemporaryName(name)]; ok { // the statement may mean either table
		s.temporary[lineage.TemporaryName(name)], t = nil, nil
	}
	d := lineage.TableIn(s.database, name)
	if s.shapers[d] == nil {
		s.shapers[d] = map[*schedule.Task]bool{}
	}
	s.shapers[d][s.task], s.shaped[d], s.made[d] = true, t, t
}
