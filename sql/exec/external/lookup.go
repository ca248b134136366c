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

// This file has the part that all asynchronous lookups share. A lookup finds at most one row for each input row and
// appends its columns, or nulls if nothing was found. Other files supply the function that finds the row.
//
//	rows -> asynchronous call of find, in order -> "<name> found": emit the row, or reject it
//
// There are two kinds of errors. A badRowError concerns one row, is not retried, and follows the error policy (dead
// letter, drop or fail). Any other error means that the external system is failing. It is retried, and then fails the
// attempt, unless withRetries turns it into a badRowError.
//
// A delete in an upsert stream is never rejected for a badRowError or a missing value, because keyed sinks must get it.

// A badRowError is caused by one row, so a retry would not help.
type badRowError struct{ error }

func isBadRow(err error) bool { return errors.As(err, new(badRowError)) }

// copyTimeout is how long a lookup may wait for the local copy of its table to load.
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

// addLookupByColumn adds a lookup whose key is the text of the column by. With skipNulls, a null key finds nothing.
func (b *Builder) addLookupByColumn(
	n *plan.Node, by int, find finder, skipNulls bool, timeout time.Duration, rows Rows,
) Rows {
	b.StopTrial()
	find = b.withRetries(find, timeout)
	return b.addEnrichment(n, rows, nil, func(ctx context.Context, r Row, deleted bool) (*Row, error) {
		value := r.Value(by)
		if (deleted || skipNulls) && value.Kind == column.NullScalar {
			return nil, nil
		}
		return find(ctx, value.Text())
	}, b.retryOptions(timeout)...)
}

// retryOptions returns the tries and the timeout of a lookup's stream.Call. If the job has a retry policy, withRetries
// repeats the lookup within a single call, whose timeout must then cover all tries.
func (b *Builder) retryOptions(timeout time.Duration) []stream.CallOption {
	if b.Retry.Times > 0 {
		allTries := b.Retry.Within + time.Duration(b.Retry.Times+2)*timeout
		return []stream.CallOption{stream.Tries(1), stream.Timeout(allTries)}
	}
	return []stream.CallOption{stream.Tries(5), stream.Timeout(timeout)}
}

// addEnrichment adds the operators that append the columns returned by find to each row. They reject the rows for which
// find returns a badRowError.
func (b *Builder) addEnrichment(
	n *plan.Node, rows Rows, keys *requestKeys, find func(ctx context.Context, r Row, deleted bool) (*Row, error),
	tries ...stream.CallOption,
) Rows {
	answers := callInOrder(rows, n.Name, keys, func(ctx context.Context, r Row) (Row, error) {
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
			// A call has one result and no side output, so the next operator rejects the row.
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

// withRetries repeats a lookup as the job's retry policy says. When no try is left, the row becomes a bad record,
// unless the error policy is to fail or the job is out of memory.
func (b *Builder) withRetries(find finder, timeout time.Duration) finder {
	if b.Retry.Times <= 0 {
		return find
	}
	return func(ctx context.Context, value string) (found *Row, err error) {
		var bad error
		err = callWithRetries(ctx, b.Retry, timeout, func(ctx context.Context) (err error) {
			found, err = find(ctx, value)
			if isBadRow(err) {
				// Report success, so that the row is not retried.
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

// failureSchema marks the result of a call that stands for a rejected row. It has the reason, and the row as text.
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

// appendFound returns a row followed by the columns that were found, or by nulls. A null in a column that is not
// nullable is an error, except in a delete.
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
