package plan

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
)

// Lookup adds columns from the row of a table, a file or an HTTP service whose key equals a column. A row without a
// match gets nulls, and is rejected unless all added columns are nullable.
type Lookup struct {
	By  string         `plan:"By"`  // the column whose value is looked up
	Key string         `plan:"Key"` // the column of the table or file, or the query parameter, that has the value
	Add []column.Field `plan:"Add"`

	Table  string        `plan:"Table"` // exactly one of Table, File and URL is set
	File   string        `plan:"File"`
	URL    string        `plan:"URL"`
	Bearer string        `plan:"Bearer"` // the token for URL, or a reference to a secret
	Keep   time.Duration `plan:"Keep"`   // for which results are cached

	// Request, if set, is sent for each row in place of a lookup by key. URL is then a template, and nothing is cached.
	Request *Request `plan:"Request"`
	// Query, if set, runs for each row in place of a lookup by key. Nothing is cached.
	Query *RowQuery `plan:"Query"`
}

func (o Lookup) String() string {
	if o.Query != nil {
		return "Query " + o.Query.Database + " for each row"
	}
	if o.Request != nil {
		return "Request " + o.Request.Method + " for each row"
	}
	return fmt.Sprintf("Lookup %s in %s", o.By, cmp.Or(o.Table, o.File, "an HTTP service"))
}

func (Lookup) arity() int { return 1 }

func (o Lookup) derive(n *Node) error {
	if (o.Request != nil || o.Query != nil) && n.Inputs[0].Mode == Retract {
		return errRetractedRequest
	}
	if _, err := n.Inputs[0].Indexes(o.Reads()); err != nil {
		return err
	}
	return n.addColumns(o.Add...)
}

// Script sends each row to a program as a line of JSON, and emits the rows with which that answers.
type Script struct {
	Command []string `plan:"Command"` // the program and its arguments; nil for a WebAssembly module

	Module string            `plan:"Module"` // its name
	Code   []byte            `plan:"Code"`
	Env    map[string]string `plan:"Env"` // values may be references to secrets

	Folder  string         `plan:"Folder"` // where a command runs, or what a module can read
	Timeout time.Duration  `plan:"Timeout"`
	Fields  []column.Field `plan:"Fields"` // of the answers
}

func (o Script) String() string { return "Script " + cmp.Or(o.Module, strings.Join(o.Command, " ")) }
func (Script) arity() int       { return 1 }

func (o Script) derive(n *Node) error {
	n.Schema, n.Mode = column.NewSchema(o.Fields...), n.Inputs[0].Mode
	return nil
}

// Throttle lets at most so many rows pass in each period.
type Throttle struct {
	Rows int           `plan:"Rows"`
	Per  time.Duration `plan:"Per"`
}

func (o Throttle) String() string { return fmt.Sprintf("Throttle to %d rows per %v", o.Rows, o.Per) }
func (Throttle) arity() int       { return 1 }

func (Throttle) derive(n *Node) error {
	n.keepRows()
	return nil
}
