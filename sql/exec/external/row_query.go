package external

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/internal/jobsettings"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// This file implements the flow step that runs a parameterized SQL query in a database for each row. The parameters are
// columns of the row, and are never spliced into the SQL text. The whole result becomes one new column, an array with
// an object for each result row. So each input row yields one output row.
//
// Results are not cached, and a query may run again after a failure. A parameter that the database refuses and an
// oversized result make the row a bad record. Other errors are retried.

// maxQueries limits the concurrent queries, and so the connections, of a subtask.
const maxQueries = 4

// A queryFunc runs a statement and calls rows with its result. A nil parameter is NULL. The function is safe for
// concurrent use. An error that the parameters cause is a parameterError.
type queryFunc = func(ctx context.Context, sql string, parameters [][]byte, rows func(*column.Batch) error) error

// A querier is the source driver of a database that can run queries for a step.
type querier interface {
	Querier(connection string, settings map[string]string) queryFunc
}

// A parameterError is a driver's error that is caused by the values of one row.
type parameterError interface {
	error
	BadParameter()
}

// addRowQuery adds the operators of the step. Deletes of an upsert stream pass without a query.
func (b *Builder) addRowQuery(n *plan.Node, op plan.Lookup, rows Rows) (Rows, error) {
	b.StopTrial()
	driver, ok := b.Connectors.SourceDrivers()[op.Query.Database].(querier)
	if !ok {
		return rows, fmt.Errorf("this program has no connector %s that runs queries", op.Query.Database)
	}
	var (
		mu       sync.Mutex // guards the others
		settings map[string]string
		current  queryFunc
	)
	run := func(ctx context.Context, sql string, parameters [][]byte, rows func(*column.Batch) error) error {
		mu.Lock()
		own := jobsettings.FromContext(ctx)
		if current == nil || !maps.Equal(own, settings) { // a later attempt may have a new password
			settings, current = own, driver.Querier(op.Query.Connection, own)
		}
		query := current
		mu.Unlock()
		return query(ctx, sql, parameters, rows)
	}
	return b.addEnrichment(n, rows, nil, func(ctx context.Context, r Row, deleted bool) (*Row, error) {
		if deleted {
			return nil, nil
		}
		find := func(ctx context.Context, _ string) (*Row, error) { return queryRow(ctx, run, op, r) }
		find = b.withRetries(find, callTimeout)
		return find(ctx, "")
	}, append(b.retryOptions(callTimeout), stream.Capacity(maxQueries))...), nil
}

// queryRow returns the result for a row, as one column with an array of objects.
func queryRow(ctx context.Context, run queryFunc, op plan.Lookup, r Row) (*Row, error) {
	values, parameters := &rowValues{row: r}, make([][]byte, len(op.Query.Parameters))
	for i, name := range op.Query.Parameters {
		if text, ok := values.text(name); ok {
			parameters[i] = append([]byte{}, text...) // not nil even for an empty text, because nil is NULL
		}
	}
	if values.err != nil {
		return nil, badRowError{values.err}
	}
	var objects []byte
	err := run(ctx, op.Query.SQL, parameters, func(batch *column.Batch) (err error) {
		for row := (Row{Batch: batch}); int(row.At) < batch.Len; row.At++ {
			if objects != nil {
				objects = append(objects, ',')
			}
			objects, err = operator.RowJSON.Append(objects, spi.Pointer(&row))
			if err != nil {
				return badRowError{err}
			}
		}
		if int64(len(objects)) > op.Query.MaxBytes {
			return badRowError{fmt.Errorf("the result has more than %d bytes: narrow the query, or raise max_bytes", op.Query.MaxBytes)}
		}
		return nil
	})
	if errors.As(err, new(parameterError)) {
		err = badRowError{err}
	}
	if err != nil {
		return nil, err
	}
	result := column.NewBatch(column.NewSchema(column.Col("rows", op.Add[0].Type)))
	if err := jsoncodec.NewRowReader(result.Schema, []bool{true}).Read(fmt.Appendf(nil, `{"rows":[%s]}`, objects), result); err != nil {
		return nil, badRowError{err}
	}
	return &Row{Batch: result}, nil
}
