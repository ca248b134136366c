package flow

import (
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/stream"
)

// lineField is the one field of a record that is text and no JSON.
const lineField = "line"

// plain tells whether the records of a source that has lines of text are these as they are. One whose
// line is declared to be a number is read as JSON.
func (s *Settings) plain() bool {
	if s.Has("match") || s.Text("format") == "json" {
		return false
	}
	for key, value := range yamlfile.Pairs(s.nodes["fields"]) {
		if key.Value == lineField && value.Value != "string" && value.Value != "string?" {
			return false
		}
	}
	return true
}

// bodySetting is that of sources whose records are JSON unless it says otherwise.
var bodySetting = Setting{Name: "format", Type: Choice, Choices: []string{"json", "text"}, Doc: "json: each record is a JSON object; text: the field line has it as it came, whatever it is. json by default"}

func (s *Settings) asText() bool { return s.Text("format") == "text" }

// withLine adds the field of a line to those declared.
func withLine(fields []column.Field, spare map[string]bool) []column.Field {
	if column.FieldIndex(fields, lineField) >= 0 {
		return fields
	}
	spare[lineField] = true
	return append(fields, column.Col(lineField, column.Of(column.KindString)))
}

// texts makes rows of lines.
func texts[T any](b *builder, r *reading, raw stream.Stream[T], name string, of form[T]) stream.Stream[Row] {
	return b.added(stream.ProcessMany(raw, name, func(out stream.Emitter[Row], records []T) error {
		from := origins(r.name, records, of, b.sample)
		made, why := textBatch(r, records, of)
		for i := range records {
			out.For(i)
			if why == nil {
				out.Emit(Row{Batch: made, At: int32(i), From: from(i)})
			} else if err := b.refuse(out, r.name, string(of.record(&records[i])), from(i), why); err != nil {
				return err
			}
		}
		return nil
	}, b.uses()...))
}

// textBatch makes a batch of lines. Its error is that of each of them.
func textBatch[T any](r *reading, records []T, of form[T]) (*column.Batch, error) {
	for k, f := range r.schema.Fields {
		if f.Name != lineField && f.Name != record.Rest && !r.spare[k] {
			return nil, missing(f.Name)
		}
	}
	made, size := column.NewBatch(r.schema), 0
	for i := range records {
		size += len(of.record(&records[i]))
	}
	for k, f := range r.schema.Fields {
		v := made.Columns[k]
		switch {
		case f.Name == lineField:
			v.Data, v.Offsets = make([]byte, 0, size), append(make([]int32, 0, len(records)+1), 0)
			for i := range records {
				v.AppendBytes(of.record(&records[i]))
			}
		case f.Name == record.Rest:
			for range records {
				v.AppendBytes(nil)
			}
		default:
			v.AppendNulls(len(records))
		}
	}
	made.Len = len(records)
	return made, nil
}
