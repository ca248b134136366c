package external

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file implements the flow step that passes each row through a user's script, which is a command or a WebAssembly
// module. The script gets one line of JSON for each row and answers with exactly one line:
//
//	{"a": 1}              one output row
//	[{"a": 1}, {"a": 2}]  any number of output rows
//	null                  no output: the row is filtered out
//	"some reason"         the row is rejected as a bad record
//
// The first operator makes the calls, in order and at least once. A second one parses the answers, because a call has
// exactly one result and cannot reject a row. script_client.go talks to the running script.

// answerSchema is the result of a call: the script's answer, and the input row as text in case it is rejected.
var answerSchema = column.NewSchema(column.Col("answer", column.Of(column.KindString)), column.Col("row", column.Of(column.KindString)))

// AddScript adds the operators that pass each row through a command or a WebAssembly module.
func (b *Builder) AddScript(n *plan.Node, op plan.Script, rows Rows) Rows {
	b.StopTrial()
	client := b.newScriptClient(n.Name, op)
	answers := callInOrder(rows, n.Name, nil, func(ctx context.Context, r Row) (Row, error) {
		// The script does not see deletes, and its output for the old row is not kept. So the delete goes on with null
		// columns, and only its envelope (the key and the headers of the source record) identifies it.
		if n.Mode == plan.Upsert && r.Gone() {
			r.Excluded = true
			return operator.Derive(r, operator.NullRow(n.Schema), 0), nil
		}
		request := operator.RowText(r)
		answer, err := client.call(ctx, []byte(request))
		if err != nil {
			return Row{}, err
		}
		return operator.Derive(r, textRow(answerSchema, string(answer), request), 0), nil
	}, stream.Timeout(op.Timeout))
	optional := make([]bool, len(op.Fields))
	for i, f := range op.Fields {
		optional[i] = f.Nullable
	}
	return b.Rejecting(stream.ProcessMany(answers, n.Name+" answers", func(out stream.Emitter[Row], rows []Row) error {
		reader := jsoncodec.NewRowReader(n.Schema, optional)
		for i, r := range rows {
			out.For(i)
			if r.Excluded { // a delete, which has no answer
				out.Emit(r)
				continue
			}
			made, err := readAnswer(reader, n.Schema, []byte(r.Value(0).Text()))
			if err != nil {
				if err = b.Reject(out, n.Step, r.Value(1).Text(), r.From, err); err != nil {
					return err
				}
				continue
			}
			for k := range made.Len {
				out.Emit(operator.Derive(r, made, k))
			}
		}
		return nil
	}, b.RejectTags()...))
}

// newScriptClient returns the client for a script's command or module. It does not start the script yet.
func (b *Builder) newScriptClient(name string, op plan.Script) *scriptClient {
	if op.Command != nil {
		return &scriptClient{script: &command{args: op.Command, user: b.User, dir: cmp.Or(op.Folder, "/")}}
	}
	m := newModule(op.Module, op.Code)
	m.dir = op.Folder
	// Each variable is a parameter of the job, so that references to secrets are resolved where the job runs.
	for key, value := range op.Env {
		m.env[key] = stream.Param(b.Graph, name+" "+key, value)
	}
	return &scriptClient{script: m}
}

// readAnswer parses an answer into rows. An error rejects the input row.
func readAnswer(reader *jsoncodec.RowReader, schema *column.Schema, line []byte) (*column.Batch, error) {
	line = bytes.TrimSpace(line)
	made := column.NewBatch(schema)
	all := []json.RawMessage{line}
	switch {
	case string(line) == "null":
		return made, nil
	case len(line) > 0 && line[0] == '"':
		var why string
		if err := json.Unmarshal(line, &why); err != nil {
			return nil, err
		}
		return nil, errors.New(why)
	case len(line) > 0 && line[0] == '[':
		if err := json.Unmarshal(line, &all); err != nil {
			return nil, fmt.Errorf("the script answers %.100q: %w", line, err)
		}
	}
	for _, one := range all {
		if err := reader.Read(one, made); err != nil {
			return nil, fmt.Errorf("the script answers %.100q: %w", one, err)
		}
	}
	return made, nil
}
