package flowjob_test

import (
	"context"
	"errors"
	"testing"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/flow/flowtest"
	"github.com/weirstream/weir/stream/spi"
)

// A spellingDatabase answers with a row for each letter of its parameter, and rejects null.
type spellingDatabase struct{ spi.SourceDriver }

type nullParameterError struct{ error }

func (nullParameterError) BadParameter() {}

func (spellingDatabase) Querier(string, map[string]string) func(context.Context, string, [][]byte, func(*column.Batch) error) error {
	return func(_ context.Context, _ string, parameters [][]byte, emit func(*column.Batch) error) error {
		if parameters[0] == nil {
			return nullParameterError{errors.New("no value")}
		}
		b := column.NewBatch(column.NewSchema(column.Col("c", column.Of(column.KindString))))
		for _, c := range string(parameters[0]) {
			b.Columns[0].AppendString(string(c))
			b.Len++
		}
		return emit(b)
	}
}

func TestQueryStep(t *testing.T) {
	connectors := builtin.Connectors().With(spec.Spec{Name: "postgres", Source: &spec.Source{Driver: spellingDatabase{}}})
	f, err := flow.ParseWith(connectors, "f.yaml", []byte(`flow: f
source: {kafka: {topic: a, fields: {v: "string?"}}}
steps: [{name: q, query: {database: postgres, sql: SELECT $1, parameters: [v], into: r, max_bytes: 30}}]
sink: {kafka: b}
tests:
  - given: [{v: ab}, {v: ""}, {v: null}, {v: abcdefg}]
    expect: [{v: ab, r: [{c: a}, {c: b}]}, {v: "", r: []}]
    refused: [no value, max_bytes]
`))
	if err != nil {
		t.Fatal(err)
	}
	if results, err := flowtest.Run(f); err != nil || results[0].Says != "" {
		t.Error(results, err)
	}
}
