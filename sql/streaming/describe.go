package streaming

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/pipeline"
)

// Describe returns the columns of a table or a view that a text defines. Its error is a *Mistakes.
//
// It binds only the statements that the name needs. So it asks the lake for no other table, and the rest of the text
// may read what is computed from the name in another file.
func Describe(text string, name syntax.Name, o Options) (fields []column.Field, _ error) {
	c, _, statements := begin("", text, o)
	table := &syntax.TableName{Name: name}
	var probe syntax.Statement = selectFrom(table, &syntax.SelectItem{X: new(syntax.Star)})
	statements = c.ordered(append([]syntax.Statement{probe}, statements...))
	for _, s := range statements[:slices.Index(statements, probe)] {
		c.adapt(s)
		c.attempt(func() { c.statement(s) })
	}
	err := c.try(func() {
		found, err := c.findTable(table)
		if c.check(table, err); found == nil {
			c.stop()
		}
		fields = found.Columns
	})
	if err != nil {
		c.report(err)
		return nil, &Mistakes{All: inOrder(text, c.mistakes)}
	}
	return fields, nil
}

// Defined returns the names that a text defines, as Describe takes them. stored includes the targets of its flows.
func Defined(text string, params map[string]string) (stored, views []syntax.Name) {
	var statements []syntax.Statement
	if script := pipeline.Read(text, params, func(string) bool { return false }); script != nil {
		statements = script.Statements
	} else {
		c := &compiler{job: new(Job), objects: map[string]*object{}}
		statements = Qualify(c.parse(text), c.settings.lexing)
	}
	for _, statement := range statements {
		switch s := statement.(type) {
		case *syntax.CreateMaterialized:
			stored = append(stored, s.View)
		case *syntax.CreateFlow:
			stored = append(stored, s.Target)
		case *syntax.CreateView:
			views = append(views, s.View)
		}
	}
	return stored, views
}
