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

// answerSchema is that of a script's answer together with the row that it was given.
var answerSchema = column.NewSchema(column.Col("answer", column.Of(column.KindString)), column.Col("row", column.Of(column.KindString)))

// AddScript adds the operators that pass each row through a command or a WebAssembly module.
func (b *Builder) AddScript(n *plan.Node, op plan.Script, rows Rows) Rows {
	b.StopTrial()
	client := b.newScriptClient(n.Name, op)
	answers := callInOrder(rows, n.Name, func(ctx context.Context, r Row) (Row, error) {
		if n.Mode == plan.Upsert && r.Gone() { // nobody knows what the program made of the row, so only its envelope is left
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
			if r.Excluded {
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

// newScriptClient returns the conversation with a script's command or module.
func (b *Builder) newScriptClient(name string, op plan.Script) *scriptClient {
	if op.Command != nil {
		return &scriptClient{script: &command{args: op.Command, user: b.User, dir: cmp.Or(op.Folder, "/")}}
	}
	m := newModule(op.Module, op.Code)
	m.dir = op.Folder
	for key, value := range op.Env { // a parameter of the job: subtasks get the secret that it names
		m.env[key] = stream.Param(b.Graph, name+" "+key, value)
	}
	return &scriptClient{script: m}
}

// readAnswer makes rows of an answer.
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
