package index

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/duration"
	"github.com/weirstream/weir/internal/syntax"
)

// LagOption is the option of CREATE INDEX that bounds the lag.
const LagOption = "max_lag"

// An Error refuses a statement about an index.
type Error struct {
	SQLState string // PostgreSQL's code
	Message  string
}

func (e *Error) Error() string { return e.Message }

// Unsupported is the SQLState for a statement that PostgreSQL would accept.
const Unsupported = "0A000"

// Errorf returns an *Error.
func Errorf(sqlState, format string, args ...any) error {
	return &Error{sqlState, fmt.Sprintf(format, args...)}
}

// postgresOptions are those of PostgreSQL's B-tree and hash indexes.
var postgresOptions = []string{"fillfactor", "deduplicate_items", "vacuum_cleanup_index_scale_factor"}

// Declared returns the index that a statement declares on a table. schema is nil if its columns are not known yet.
func Declared(s *syntax.CreateIndex, database, table string, schema *column.Schema) (x catalog.Index, err error) {
	x = catalog.Index{Database: database, Table: table, Columns: syntax.Names(s.Columns)}
	x.Name = cmp.Or(s.Name.Name, table+"_"+strings.Join(x.Columns, "_")+"_idx")
	for _, o := range s.Options {
		if !strings.EqualFold(o.Key, LagOption) {
			state := "22023"
			if slices.Contains(postgresOptions, strings.ToLower(o.Key)) {
				state = Unsupported
			}
			return x, Errorf(state, "an index has no option %s: its only option is %s", o.Key, LagOption)
		}
		x.MaxLag, err = duration.Parse(o.Value)
		if err != nil || x.MaxLag < 2*shortestPause {
			return x, Errorf("22023", "%s is %q: write a duration of at least %v, such as '1s'",
				LagOption, o.Value, 2*shortestPause)
		}
	}
	if schema != nil {
		_, err = KeyColumns(schema, x.Columns)
	}
	return x, err
}

// KeyColumns returns the positions of some columns, or why they cannot be a key.
func KeyColumns(schema *column.Schema, names []string) (positions []int, err error) {
	for _, name := range names {
		i := schema.Index(name)
		switch {
		case i < 0:
			return nil, Errorf("42703", "the table has no column %s: DESCRIBE lists its columns", name)
		case !schema.Fields[i].Type.Primitive():
			return nil, Errorf(Unsupported, "the column %s has the nested type %s: leave it out of the key",
				name, schema.Fields[i].Type)
		case slices.Contains(positions, i):
			return nil, Errorf(Unsupported, "the key has the column %s twice: remove one", name)
		}
		positions = append(positions, i)
	}
	return positions, nil
}
