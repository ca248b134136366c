package plan

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/deltalake/column"
)

// LookupTable is a table that a LookupJoin asks for its rows, so that it is no stream and not in state. Only filters
// and projections stand between the two.
type LookupTable struct {
	Columns *column.Schema `plan:"Columns"`

	Table string `plan:"Table"` // a Delta table, of which each task manager keeps a copy
	// FirstTable is the name that a renamed Table had when the job began to read it. The names of nodes derive from it.
	FirstTable string `plan:"FirstTable"`

	// URL is an HTTP service in place of a table. It answers with the row whose key is the query parameter Parameter.
	URL       string `plan:"URL"`
	Parameter string `plan:"Parameter"`
	Bearer    string `plan:"Bearer"` // a token, or a reference to a secret

	// Database is a source with a table and a url in place of these. It is queried for the rows of each key.
	Database Connector `plan:"Database"`

	Keep time.Duration `plan:"Keep"` // after which the table is loaded again, or an answer is asked for again
}

func (o LookupTable) String() string {
	return fmt.Sprintf("LookupTable %s, cached for %v", cmp.Or(o.Table, o.Database.Name, "of an HTTP service"), o.Keep)
}

func (LookupTable) arity() int { return 0 }

func (o LookupTable) derive(n *Node) error {
	if n.Schema = o.Columns; (o.Table == "") == (o.URL == "") && o.Database.Name == "" {
		return errors.New("a lookup table is a Delta table, a table of a database or an HTTP service")
	}
	return nil
}

// AskedTable returns the LookupTable that a node reads through filters and projections, or false.
func AskedTable(n *Node) (LookupTable, bool) {
	switch op := n.Op.(type) {
	case LookupTable:
		return op, true
	case Project, Filter:
		return AskedTable(n.Inputs[0])
	default:
		return LookupTable{}, false
	}
}

// QueriedKeys returns the keys of a lookup join by which a database is queried, as columns of the left input and of
// the table. Their types are those whose text means the same in every database.
func QueriedKeys(j Join, right *Node) (left, table []string) {
	for i, key := range j.RightKeys {
		switch right.Schema.Fields[right.Schema.Index(key)].Type.Kind {
		case column.KindString, column.KindByte, column.KindShort, column.KindInteger, column.KindLong,
			column.KindDecimal, column.KindDate:
			if origin := right.Origin(key); origin != "" {
				left, table = append(left, j.LeftKeys[i]), append(table, origin)
			}
		default:
		}
	}
	return left, table
}

// Origin returns the column of the node below all filters and projections that a column of n passes on, or "".
func (n *Node) Origin(name string) string {
	switch op := n.Op.(type) {
	case Project:
		if e := op.Value(name); e != nil && nameOf(e) != "" {
			return n.Inputs[0].Origin(nameOf(e))
		}
		return ""
	case Filter:
		return n.Inputs[0].Origin(name)
	default:
		return name
	}
}

// A LookupLog says where a lookup join records the version of its table that each record has met.
type LookupLog struct {
	// Name is that of the log. The lookups that succeed this one in changed or rebuilt views have the same.
	Name string `json:"name"`
	// Gaps says that its views have an exception for versions that are gone. Their records get the current version.
	Gaps bool `json:"gaps,omitempty"`
}

// LookedUpTopic returns the scan of a node that can keep a LookupLog, or nil. That is a lookup join with a Delta table
// whose left rows each come from one record of a topic, in the order of their partition.
func LookedUpTopic(n *Node) *Node {
	if _, ok := n.Op.(LookupJoin); !ok {
		return nil
	}
	for ; ; n = n.Inputs[0] {
		switch op := n.Op.(type) {
		case Filter, Project, Watermark, Expect, Explode, Unnest:
		case LookupJoin:
			table, _ := AskedTable(n.Inputs[1])
			if table.Table == "" {
				return nil
			}
		case Scan:
			if op.Source.Name != "kafka" || n.Mode != Append {
				return nil
			}
			return n
		default:
			return nil
		}
	}
}
