package sparksql

import (
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A Printer prints all that one statement has in Spark's or Flink's dialect, and gives DuckDB the callbacks. A
// statement in DuckDB's dialect needs it too, for stored views, functions and column defaults.
type Printer struct {
	db       *duck.DB
	Texts    ducksql.Statement // whoever prints with it directly calls Register afterwards
	Settings dialect.Settings  // of the session
}

// NewPrinter returns the printer of a database.
func NewPrinter(db *duck.DB) *Printer { return &Printer{db: db} }

// Begin forgets the texts of the last statement.
func (p *Printer) Begin() { p.Texts = ducksql.Statement{} }

// Register ends the printing of a text. It returns err, or else gives DuckDB the callbacks.
func (p *Printer) Register(err error) error {
	if err != nil {
		return err
	}
	return p.db.Callbacks.Use(&ducksql.Query{Callbacks: p.Texts.Callbacks()})
}

// Query prints a query as DuckDB's SQL.
func (p *Printer) Query(q *syntax.Query, o ducksql.Options) (*ducksql.Query, error) {
	if err := p.db.CheckUTC(); err != nil {
		return nil, err
	}
	printed, err := p.Texts.Print(q, o)
	return printed, p.Register(err)
}

// Assign prints a value, converted to the type of the column that it is assigned to.
func (p *Printer) Assign(a ducksql.Assignment, o ducksql.Options) (string, error) {
	text, err := p.Texts.Assign(a, o)
	return text, p.Register(err)
}

// Store returns DuckDB's SQL that converts a value to the type of a column, as Spark does.
func (p *Printer) Store(value string, from, to deltalake.Field, m ducksql.Matching) (string, error) {
	return p.store(p.Settings, value, from, to, m)
}

func (p *Printer) store(in dialect.Settings, value string, from, to deltalake.Field, m ducksql.Matching) (string, error) {
	row := ducksql.Row{Columns: []deltalake.Field{deltalake.Col(to.Name, from.Type)}, SQL: func(string) string { return value }}
	a := ducksql.Assignment{Value: &syntax.Column{Name: syntax.NewName(to.Name)}, Column: to, Matching: m}
	text, err := p.Assign(a, ducksql.Options{Scope: dialect.Scope{Settings: in}, Rows: []ducksql.Row{row}})
	if err != nil {
		return "", sqltext.Mistakef("DATATYPE_MISMATCH",
			"column %s: %s", to.Name, sqltext.WithoutPosition(err))
	}
	return text, nil
}

// Project returns a query with the given columns. The i-th of them has the values of column from[i] of q.
func (p *Printer) Project(
	in dialect.Settings, q *ducksql.Query, columns []deltalake.Field, from func(i int) int,
) (*ducksql.Query, error) {
	items := make([]string, len(columns))
	for i, to := range columns {
		value, err := p.store(in, "q."+sqltext.PositionName(from(i)), q.Columns[from(i)], to, ducksql.ByPosition)
		if err != nil {
			return nil, err
		}
		items[i] = value + " AS " + sqltext.Ident(to.Name)
	}
	return &ducksql.Query{Text: sqltext.SelectByPosition(items, q.Text, len(q.Columns)), Columns: columns}, nil
}
