package streaming

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/udf"
)

// Options are what a file needs from its surroundings.
type Options struct {
	Connectors *spec.Registry
	// Dialect is "spark" or "flink" for a file that sets none. If it is empty, such a file is read as Spark's, or as
	// dialect.Either if it has syntax of Flink's.
	Dialect string
	// Stored says that the text is that of a job or a view which exists. A query that is likely a mistake then stays.
	Stored bool
	// Session has the mode and the time zone for a file that does not set them.
	Session dialect.Settings
	Lake    Lake              // nil if there is none
	Params  map[string]string // the values of ${name} in options and of :name in queries

	// TimeTravel is how long the old versions of views stay readable, unless their properties say so. 0 sets none.
	TimeTravel time.Duration

	Files    FileSampler // nil if the author of the text may not read files here
	Existing Lake        // has the views whose inferred columns stay; may be nil
	Peers    []string    // the views of other jobs with which this one shares inferred columns

	Library *udf.Library // the functions of the project; may be nil
	Runtime *udf.Runtime // in which the plan's expressions compute them; nil for a plan that is only stored or shown
}

// A Lake finds the tables that a file reads or writes without declaring them.
type Lake interface {
	// Table returns the table or materialized view of a name such as gold.revenue, or nil if there is none.
	Table(name string) (*LakeTable, error)
}

// A LakeTable is a Delta table.
type LakeTable struct {
	Schema     *column.Schema
	View       bool   // it is a materialized view
	Definition string // of that view, if it exists already
	AppendOnly bool   // its rows are never updated or deleted
	Warning    string // for its readers, if any
}

// A Job is a compiled file.
type Job struct {
	Name    string // from SET 'pipeline.name'; empty if the file has none
	Dialect dialect.Dialect
	Session dialect.Settings // the mode and the time zone
	// Plan computes all outputs, except the views with a Schedule. It has no nodes if there are no others. The nodes that
	// read and write a table have its name, with a suffix if two would have the same.
	Plan *plan.Plan

	Settings   map[string]string // of all SET statements
	Parameters map[string]string // with the values that the plan has
	Warnings   []*syntax.Error
	Functions  udf.Bundle   // that the file calls or declares
	Routines   udf.Routines // likewise
	Imported   udf.Routines // those of Routines that come from the project or the lake

	Tables         []*Table // those that are declared, and those of the lake that it uses
	TemporaryViews []*syntax.CreateView
	Views          []*View
	Inserts        []*Insert
	Indexes        []*syntax.CreateIndex // for a project to check and declare
	Explained      []*plan.Plan          // one for each EXPLAIN, whose statement is not part of Plan

	// ViewRows has the name of a view for each node that stands for its rows in the Query of another view or an insert.
	ViewRows map[*plan.Node]string

	// Dimensions says what the state of each AUTO CDC keeps, by the position of its nodes.
	Dimensions map[int]string
}

// A Table is an input or output of a job.
type Table struct {
	Name string
	// Syntax is its declaration, with LIKE and parameters resolved. It is nil for a table of the lake.
	Syntax *syntax.DeclareTable
	Schema *column.Schema // as queries see it
	Key    []string       // its primary key

	// Input is its source and Rows the logical node with all its columns, above a plan.Scan. Both are nil if it cannot be read.
	Input *spec.Input
	Rows  *plan.Node
}

// A View is a materialized view or a streaming table.
type View struct {
	Name   string
	Syntax *syntax.CreateMaterialized // with one query in place of its flows
	// Script is what the refresh of a view with a SCHEDULE runs: Definition with the file's credentials in plain text.
	Script string
	// Definition is a script that ends with the view, after all that it needs of the file. It has no secret values.
	Definition string
	Functions  udf.Bundle    // that Definition calls
	Update     bool          // it shows open windows too
	Lateness   time.Duration // that its windows allow
	Freshness  time.Duration // its goal; 0: none
	// TimeFilters is empty unless it is a materialized view with a condition on the current time.
	TimeFilters TimeFilters

	// Node is its plan.Materialize in the plan, which has its schema and key. It is nil if Syntax has a Schedule: such a
	// view is refreshed in full, and its query is not bound.
	Node *plan.Node
	// Query has its columns as they were bound, before the optimizer merged it with the views that it reads.
	Query *plan.Node
}

// An Insert is all that a file writes into one table, or a query whose changes it prints.
type Insert struct {
	Table string     // empty for a query
	Node  *plan.Node // its plan.Write in the plan
	Query *plan.Node // the same node before optimization
}

// Mistakes is the error of Compile.
type Mistakes struct {
	File string
	All  []*syntax.Error // in the order of the text
}

func (m *Mistakes) Error() string {
	lines := make([]string, len(m.All))
	for i, e := range m.All {
		lines[i] = fmt.Sprintf("%s:%d:%d: %s", m.File, e.Line, e.Column, e.Message)
	}
	return strings.Join(lines, "\n")
}

// Unwrap returns each mistake.
func (m *Mistakes) Unwrap() []error {
	all := make([]error, len(m.All))
	for i, e := range m.All {
		all[i] = e
	}
	return all
}
