package external

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/sql/exec/join"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/tablecopy"
	"github.com/weirstream/weir/stream"
)

// This file implements the lookup join with a table of a database, like Flink's JDBC lookup but asynchronous:
//
//	SELECT ... FROM orders o JOIN customers FOR SYSTEM_TIME AS OF o.proc_time c ON c.id = o.customer
//
// Each left row causes a query by its key, unless the result is cached. The join keeps no right rows in state, so a
// later change of the table does not update earlier results.
//
// An asynchronous call returns exactly one row, but a key may have many matches. So the call appends all of them to the
// left row as one binary column, and a second operator expands that column into the joined rows.

// A lookupFunc calls rows with the rows of a table whose key columns have the given values. It is safe for concurrent
// use. An error that the values cause is a parameterError.
type lookupFunc = func(ctx context.Context, values [][]byte, rows func(*column.Batch) error) error

// A lookupDriver is the source driver of a database that can look up rows by key.
type lookupDriver interface {
	Lookup(c dataflow.Connector, columns, keys []string) (lookupFunc, error)
}

// maxMatchBytes limits the size of the rows that match one key.
const maxMatchBytes = 16 << 20

// matchesSchema has the column with the serialized right rows that match a left row, as a list built by appendPart.
var matchesSchema = column.NewSchema(column.Col("*matches", column.Of(column.KindBinary)))

// appendPart appends an element to a list, with its length in 4 bytes before it. splitParts decodes the list.
func appendPart(list, part []byte) []byte {
	return append(binary.BigEndian.AppendUint32(list, uint32(len(part))), part...)
}

func splitParts(list []byte) (parts [][]byte) {
	for len(list) > 0 {
		end := 4 + binary.BigEndian.Uint32(list)
		parts, list = append(parts, list[4:end]), list[end:]
	}
	return parts
}

// addDatabaseJoin adds the operators of a lookup join with a table of a database.
func (b *Builder) addDatabaseJoin(n *plan.Node, op plan.Join, table plan.LookupTable, rows Rows) (Rows, error) {
	b.StopTrial()
	j, encode, err := join.NewTable(n, op, table)
	if err != nil {
		return rows, err
	}
	left := n.Inputs[0].Schema
	leftKeys, tableKeys := plan.QueriedKeys(op, n.Inputs[1])
	query, err := b.openLookup(n.Name, table, tableKeys)
	if err != nil {
		return rows, err
	}
	find := matchFinder(query, encode)
	if table.Keep > 0 {
		find = withCache(table.Keep, find)
	}
	find = b.withRetries(find, callTimeout)
	widened := *n
	widened.Schema = column.NewSchema(slices.Concat(left.Fields, matchesSchema.Fields)...)
	rows = b.addEnrichment(&widened, rows, nil, func(ctx context.Context, r Row, _ bool) (*Row, error) {
		key, ok := j.KeyOf(r)
		if !ok {
			return nil, nil
		}
		request := appendPart(nil, key)
		for i, name := range leftKeys {
			value, fits := r.Value(left.Index(name)).Cast(table.Columns.Fields[table.Columns.Index(tableKeys[i])].Type)
			if !fits { // no row can have this value, and PostgreSQL would refuse the query
				return nil, nil
			}
			request = appendPart(request, []byte(value.Text()))
		}
		return find(ctx, string(request))
	}, append(b.retryOptions(callTimeout), stream.Capacity(maxQueries))...)
	return stream.ProcessMany(rows, n.Name+" pairs", func(out stream.Emitter[Row], rows []Row) error {
		for from, run := range record.Runs(rows) {
			m, found := join.NewMatches(len(run.At)), run.Batch.Columns[len(left.Fields)]
			for i, at := range run.At {
				for _, right := range splitParts(found.Bytes(int(at))) {
					m.Add(int32(i), column.Packed(right))
				}
			}
			run.Batch = run.Batch.Project(left)
			if err := j.Emit(out, rows, from, run, m); err != nil {
				return err
			}
		}
		return nil
	}), nil
}

// matchFinder returns a finder whose result has matchesSchema. Its argument is a list of the join key followed by the
// parameters of the query. It compares the key of each result again, because the query may use only some of the key
// columns, and the database's collation may ignore letter case.
func matchFinder(query lookupFunc, encode tablecopy.EncodeFunc) finder {
	return func(ctx context.Context, request string) (*Row, error) {
		parts := splitParts([]byte(request))
		var found []byte
		err := query(ctx, parts[1:], func(batch *column.Batch) error {
			err := encode(batch, func(_ int, key, row []byte) {
				if bytes.Equal(key, parts[0]) {
					found = appendPart(found, row)
				}
			})
			if len(found) > maxMatchBytes {
				err = fmt.Errorf("one key has more than %d MiB of rows: join by more columns", maxMatchBytes>>20)
			}
			if err != nil {
				return badRowError{fmt.Errorf("the lookup table: %w", err)}
			}
			return nil
		})
		if errors.As(err, new(parameterError)) {
			err = badRowError{err}
		}
		if err != nil || found == nil {
			return nil, err
		}
		return &Row{Batch: textRow(matchesSchema, string(found))}, nil
	}
}

// openLookup returns the function that queries a table by some of its columns. That function asks the driver for a new
// query whenever the password has been rotated.
func (b *Builder) openLookup(step string, table plan.LookupTable, keys []string) (lookupFunc, error) {
	driver, ok := b.Connectors.SourceDrivers()[table.Database.Name].(lookupDriver)
	if !ok {
		return nil, fmt.Errorf("this program has no connector %s that looks rows up", table.Database.Name)
	}
	in, err := b.Connectors.Source(table.Database.Name).Open(table.Database.Options, nil)
	if err != nil {
		return nil, err
	}
	password := plainCredential(in.Options["password"])
	if secret.Refers(in.Options["password"]) {
		password = b.declareCredential(step, in.Options["password"])
	}
	var columns []string
	for _, f := range table.Columns.Fields {
		columns = append(columns, f.Name)
	}
	var mu sync.Mutex // guards options, query and invalid
	options := in.Options
	query, invalid := driver.Lookup(dataflow.Connector{Options: options}, columns, keys)
	return func(ctx context.Context, values [][]byte, rows func(*column.Batch) error) error {
		mu.Lock()
		now := password(ctx).Reveal()
		if now != options["password"] {
			options = maps.Clone(options)
			options["password"] = now
			query, invalid = driver.Lookup(dataflow.Connector{Options: options}, columns, keys)
		}
		current, err := query, invalid
		mu.Unlock()
		if err != nil {
			return err
		}
		return current(ctx, values, rows)
	}, invalid
}
