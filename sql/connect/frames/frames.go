package frames

import (
	"errors"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/resolve"
)

// Env is what a Translator needs from its session.
type Env interface {
	// Resolver returns what names mean. It is cheap, and its result is valid until another method is called.
	Resolver() (resolve.Options, error)
	// Source returns a relation that the translator does not know, such as Read. It may call the translator.
	Source(*wire.Relation) (*Source, error)
	// Function declares a Python function for arguments of some types, and returns the name by which SQL calls it.
	Function(f *wire.UDF, arguments []*column.Type) (syntax.Name, error)
	// Collect runs a statement with a small result, such as the values of a pivot.
	Collect(syntax.Statement) (*column.Batch, error)
}

// A Source is a leaf of a plan.
type Source struct {
	Table syntax.Table // a *TableName, *TableFunc or *DerivedTable without an alias; the translator copies it
	// Columns, unless it is nil, has those of Table by position, and the resolver is not asked. Their names may repeat
	// and differ from Table's. If it is empty, Table has one column that is not shown.
	Columns   []column.Field
	Qualifier []string // by which expressions may name the columns, such as silver, orders
	Streaming bool
}

// A Frame is a DataFrame.
type Frame struct {
	// Query has the columns of Fields, with their names. If there are none, it has one column that is not shown.
	Query     *syntax.Query
	Fields    []column.Field
	Streaming bool
}

// An Input is a DataFrame that a statement such as MERGE has under an alias.
type Input struct {
	Frame *Frame
	Alias string
}

// A Translator translates the plans of one request.
type Translator struct{ env Env }

// New returns a translator.
func New(env Env) *Translator { return &Translator{env: env} }

// Relation translates a relation.
func (t *Translator) Relation(r *wire.Relation) (*Frame, error) { return nil, errors.ErrUnsupported }

// Expr translates an expression over some results of Relation. A column becomes Alias.name, or only its name if the
// alias is empty.
func (t *Translator) Expr(x *wire.Expression, over ...Input) (syntax.Expr, error) {
	return nil, errors.ErrUnsupported
}

// Statement parses spark.sql, which is an SQL relation or a WithRelations around one, and puts its arguments in place.
func (t *Translator) Statement(r *wire.Relation) (syntax.Statement, error) {
	return nil, errors.ErrUnsupported
}
