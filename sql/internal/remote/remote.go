package remote

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/stmt"
	"github.com/weirstream/weir/sql/spark"
)

// An Engine is a session of a Spark Connect server.
type Engine struct {
	client  *spark.Client
	params  map[string]string
	parquet io.Writer
	sent    bool // the rows of a query went to parquet
}

// Dial makes a session. params are the values of :name. If parquet is not nil, it takes the rows of the one query
// among the statements.
func Dial(address string, params map[string]string, parquet io.Writer) (*Engine, error) {
	client, err := spark.Dial(address)
	if err != nil {
		return nil, err
	}
	return &Engine{client: client, params: params, parquet: parquet}, nil
}

// Close ends the session.
func (e *Engine) Close() error { return e.client.Close() }

// Configure runs a statement that changes a setting, and drops its answer.
func (e *Engine) Configure(ctx context.Context, statement string) error {
	_, err := e.client.Run(ctx, statement, func(arrow.RecordBatch) error { return nil })
	return err
}

// Run runs a statement in Spark's SQL and with its rights.
func (e *Engine) Run(ctx context.Context, statement string, out result.Output) error {
	src, err := e.filled(statement)
	if err != nil {
		return err
	}
	var file *parquetFile
	var values []any
	rows, begun := int64(0), false
	begin := func(schema *arrow.Schema) (err error) {
		begun = true
		if e.parquet == nil {
			return out.Columns(columnsOf(schema))
		}
		if e.sent {
			return result.ErrTwoFiles
		}
		e.sent = true
		file, err = newParquetFile(e.parquet, schema)
		return err
	}
	answered, err := e.client.Run(ctx, src, func(batch arrow.RecordBatch) error {
		if !begun {
			if err := begin(batch.Schema()); err != nil {
				return err
			}
		}
		rows += batch.NumRows()
		if file != nil {
			return file.write(batch)
		}
		values = make([]any, batch.NumCols())
		for i := range int(batch.NumRows()) {
			for c := range values {
				values[c] = valueAt(batch.Column(c), i)
			}
			if err := out.Row(values); err != nil {
				return err
			}
		}
		return nil
	})
	switch {
	case err != nil:
		return err
	case !answered:
		return out.Done("done", 0)
	case file != nil:
		if err := file.writer.Close(); err != nil {
			return err
		}
		return out.Done(fmt.Sprintf("%d rows", rows), rows)
	}
	return out.End()
}

// filled returns a statement with the values of its parameters. They stand there as hexadecimal
// bytes, which no setting of the Spark can read as SQL: its own way to bind them fails where
// Delta Lake is installed.
func (e *Engine) filled(src string) (string, error) {
	var out strings.Builder
	at := 0
	for _, t := range syntax.Lex(src, syntax.Spark) {
		if t.Kind != syntax.ParamToken {
			continue
		}
		v, ok := e.params[t.Text]
		if !ok {
			return "", stmt.NoValue(t.Text)
		}
		fmt.Fprintf(&out, "%sCAST(X'%x' AS STRING)", src[at:t.From], v)
		at = t.To
	}
	return out.String() + src[at:], nil
}
