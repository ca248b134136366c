package external

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// A badRowError is about one row, so that asking again would not help.
type badRowError struct{ error }

func isBadRow(err error) bool { return errors.As(err, new(badRowError)) }

// copyTimeout is how long a lookup may wait for the copy of its table.
const copyTimeout = time.Hour

// AddLookup adds the operators of a step that enriches rows from a query, a request, a file or a table.
func (b *Builder) AddLookup(n *plan.Node, op plan.Lookup, rows Rows) (Rows, error) {
	if op.Query != nil {
		return b.addRowQuery(n, op, rows)
	}
	if op.Request != nil {
		return b.addRequest(n, op, rows)
	}
	timeout := callTimeout
	if op.Table != "" {
		timeout = copyTimeout
	}
	return b.addLookupByColumn(n, n.Schema.Index(op.By), b.newFinder(n.Name, op), false, timeout, rows), nil
}

// addLookupByColumn adds what find returns for a column to each row. With skipNulls, nothing is found for a null.
func (b *Builder) addLookupByColumn(n *plan.Node, by int, find finder, skipNulls bool, timeout time.Duration, rows Rows) Rows {
	b.StopTrial()
	find = b.withRetries(find, timeout)
	return b.addEnrichment(n, rows, func(ctx context.Context, r Row, deleted bool) (*Row, error) {
		value := r.Value(by)
		if (deleted || skipNulls) && value.Kind == column.NullScalar {
			return nil, nil
		}
		return find(ctx, value.Text())
	}, b.retryOptions(timeout)...)
}

// retryOptions returns how a call is repeated. With a retry policy, withRetries does that.
func (b *Builder) retryOptions(timeout time.Duration) []stream.CallOption {
	if b.Retry.Times > 0 {
		allTries := b.Retry.Within + time.Duration(b.Retry.Times+2)*timeout
		return []stream.CallOption{stream.Tries(1), stream.Timeout(allTries)}
	}
	return []stream.CallOption{stream.Tries(5), stream.Timeout(timeout)}
}

// addEnrichment adds the columns that find returns to each row, and rejects the rows for which it returns a badRowError.
func (b *Builder) addEnrichment(
	n *plan.Node, rows Rows, find func(ctx context.Context, r Row, deleted bool) (*Row, error),
	tries ...stream.CallOption,
) Rows {
	answers := callInOrder(rows, n.Name, func(ctx context.Context, r Row) (Row, error) {
		deleted := n.Mode == plan.Upsert && r.Gone()
		found, err := find(ctx, r, deleted)
		if err != nil && !isBadRow(err) {
			return Row{}, err
		}
		var made *column.Batch
		if err == nil || deleted {
			made, err = appendFound(n.Schema, r, found, deleted)
		}
		if err != nil {
			made = textRow(failureSchema, secret.Redact(err.Error()), operator.RowText(r))
		}
		return operator.Derive(r, made, 0), nil
	}, tries...)
	return b.Rejecting(stream.ProcessMany(answers, n.Name+" found", func(out stream.Emitter[Row], rows []Row) error {
		for i, r := range rows {
			out.For(i)
			if r.Batch.Schema.Fields[0].Name != failureSchema.Fields[0].Name {
				out.Emit(r)
			} else if err := b.Reject(out, n.Step, r.Value(1).Text(), r.From,
				errors.New(r.Value(0).Text())); err != nil {
				return err
			}
		}
		return nil
	}, b.RejectTags()...))
}

// withRetries repeats a lookup as the error policy says. When no try is left the row is bad, unless that fails the job.
func (b *Builder) withRetries(find finder, timeout time.Duration) finder {
	if b.Retry.Times <= 0 {
		return find
	}
	return func(ctx context.Context, value string) (found *Row, err error) {
		var bad error
		err = callWithRetries(ctx, b.Retry, timeout, func(ctx context.Context) (err error) {
			found, err = find(ctx, value)
			if isBadRow(err) {
				bad, err = err, nil
			}
			return err
		})
		switch {
		case bad != nil:
			return nil, bad
		case err != nil && ctx.Err() == nil && b.Action != plan.Fail && !errors.As(err, new(*jobmem.ExceededError)):
			return nil, badRowError{err}
		}
		return found, err
	}
}

// failureSchema is that of an answer which stands for a rejected row: the reason, and the row as text.
var failureSchema = column.NewSchema(column.Col("*reason", column.Of(column.KindString)), column.Col("*record", column.Of(column.KindString)))

// textRow returns a batch of one row whose columns are strings.
func textRow(schema *column.Schema, values ...string) *column.Batch {
	made := column.NewBatch(schema)
	made.Len = 1
	for i, value := range values {
		made.Columns[i].AppendString(value)
	}
	return made
}

// appendFound puts the columns that were found, or nulls, behind those of a row. In a delete, any of them may be null.
func appendFound(to *column.Schema, r Row, found *Row, deleted bool) (*column.Batch, error) {
	made := &column.Batch{Schema: to, Len: 1}
	for _, c := range r.Batch.Columns {
		v := column.NewVector(c.Type)
		v.AppendFrom(c, int(r.At))
		made.Columns = append(made.Columns, v)
	}
	for i, f := range to.Fields[len(made.Columns):] {
		v := column.NewVector(f.Type)
		if found != nil {
			v.AppendFrom(found.Batch.Columns[i], int(found.At))
		} else {
			v.AppendNull()
		}
		if v.Null(0) && !f.Nullable && !deleted {
			return nil, fmt.Errorf("nothing is found for %s, which the type \"%s?\" would allow", f.Name, f.Type)
		}
		made.Columns = append(made.Columns, v)
	}
	return made, nil
}
