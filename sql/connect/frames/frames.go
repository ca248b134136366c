package frames

import (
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
	// Function declares a Python function, and returns the name by which SQL calls it.
	Function(*wire.UDF) (syntax.Name, error)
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
	// Files is nil unless Table reads files. They are the last of Columns. If that is nil, Table is a *TableFunc.
	Files *FileColumns
}

// A Frame is a DataFrame.
type Frame struct {
	// Query has the columns of Fields, with their names. If there are none, it has one column that is not shown.
	Query     *syntax.Query
	Fields    []column.Field
	Streaming bool

	of *dataset // nil unless a Translator made it
}

// An Input is a DataFrame that a statement such as MERGE has under an alias.
type Input struct {
	Frame *Frame
	Alias string
}

// A Translator translates the plans of one request. Its unexported methods stop at the first mistake by a panic, which
// the exported ones recover.
type Translator struct {
	env        Env
	attributes []*attribute             // by id - 1
	namesakes  map[string]int           // how many attributes have a name, in lower case
	tables     int                      // the aliases so far
	plans      map[int64][]*instance    // by plan id
	references map[int64]*wire.Relation // of WithRelations, by plan id
	outer      *scope                   // around the subquery that is being translated

	cacheHits   int
	bypassCache bool
	fileScans   []*fileScan

	node  *node                  // the relation that is being translated; nil outside of one
	seeds map[*syntax.Call]*seed // of the random functions, until withSeeds writes them
}

// New returns a translator.
func New(env Env) *Translator {
	return &Translator{
		env: env, namesakes: map[string]int{}, plans: map[int64][]*instance{}, references: map[int64]*wire.Relation{},
		seeds: map[*syntax.Call]*seed{},
	}
}

// Relation translates a relation.
func (t *Translator) Relation(r *wire.Relation) (_ *Frame, err error) {
	defer catch(&err)
	d := t.root(r)
	return &Frame{Query: d.query(), Fields: d.fields(), Streaming: d.streaming, of: d}, nil
}

// Expr translates an expression over some results of Relation. A column becomes Alias.name, or only its name if the
// alias is empty.
func (t *Translator) Expr(x *wire.Expression, over ...Input) (_ syntax.Expr, err error) {
	defer catch(&err)
	d := t.newDataset()
	for _, in := range over {
		for i, f := range in.Frame.Fields {
			c := t.newColumn(f)
			c.home, c.stored, c.table = d.block, true, in.Alias
			if of := in.Frame.of; of != nil && i < len(of.columns) {
				c.origin, c.qualifier = of.columns[i].origin, of.columns[i].qualifier
			}
			d.columns = append(d.columns, c)
			c.qualifier = []string{in.Alias}
			d.hidden = append(d.hidden, c)
		}
	}
	return d.place(d.scope().expr(x)), nil
}

// Statement parses spark.sql, which is an SQL relation or a WithRelations around one, and puts its arguments in place.
func (t *Translator) Statement(r *wire.Relation) (_ syntax.Statement, err error) {
	defer catch(&err)
	return t.statement(r), nil
}

// ColumnName splits the argument of col into a column and its qualifiers or fields.
func ColumnName(text string) (_ syntax.Name, err error) {
	defer catch(&err)
	return syntax.NewName(nameParts(text)...), nil
}

type stopped struct{ err error }

// check stops the translation at an error.
func check(err error) {
	if err != nil {
		panic(stopped{err})
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// mistake stops the translation with an AnalysisException.
func mistake(class, format string, args ...any) { check(wire.Analysisf(class, format, args...)) }

// require stops at a message that the client would not send.
func require(ok bool, what string) {
	if !ok {
		check(wire.Errorf(wire.InvalidPlanInput, "", "the plan lacks %s", what))
	}
}

func catch(err *error) {
	switch p := recover().(type) {
	case nil:
	case stopped:
		*err = p.err
	default:
		panic(p)
	}
}
