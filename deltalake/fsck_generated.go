package deltalake

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/weirstream/weir/deltalake/column/spark"
)

// fsckGenerated reports the files with live rows in which a generated column differs from its expression.
func (s *Snapshot) fsckGenerated(ctx context.Context, files []*AddFile) (out []Problem) {
	for i, f := range s.spec.schema.Fields {
		if f.Metadata["delta.generationExpression"] == nil {
			continue
		}
		c, err := s.newGeneratedCheck(i)
		if err != nil {
			out = append(out, Problem{"unchecked", f.Name, err.Error()})
			continue
		}
		for _, a := range files {
			switch wrong, example, err := c.file(ctx, a); {
			case err != nil:
				out = append(out, Problem{"unchecked", a.Path, fmt.Sprintf("generated column %s: %v", f.Name, err)})
			case wrong > 0:
				note := fmt.Sprintf("generated column %s is wrong in %d rows: %s; an UPDATE of these rows computes it again",
					f.Name, wrong, example)
				out = append(out, Problem{"wrong value", a.Path, note})
			}
		}
	}
	return out
}

// A generatedCheck compares one generated column with its expression.
type generatedCheck struct {
	s     *Snapshot
	read  *Schema // the generated column, followed by those that it is computed from
	value *Expr   // bound to read
}

func (s *Snapshot) newGeneratedCheck(i int) (*generatedCheck, error) {
	e, err := s.spec.generation(i)
	if err != nil {
		return nil, err
	}
	c, inputs := &generatedCheck{s: s, read: NewSchema(s.spec.schema.Fields[i])}, map[string]bool{}
	e.Columns(inputs)
	for k, f := range s.spec.schema.Fields {
		if k != i && inputs[strings.ToLower(f.Name)] {
			c.read.Fields = append(c.read.Fields, f)
		}
	}
	c.value, err = e.Bind(c.read)
	return c, err
}

// file counts the wrong rows of a data file, and describes the first.
func (c *generatedCheck) file(ctx context.Context, a *AddFile) (wrong int, example string, err error) {
	deleted, err := c.s.table.deletedRows(ctx, a.DeletionVector)
	if err != nil {
		return 0, "", err
	}
	var stored, right []byte
	err = c.s.readRows(ctx, a, deleted, c.read, nil, defaultBatchRows, func(b *Batch, _ int64, alive []int32) error {
		if alive != nil {
			b = rowsOf(b, alive)
		}
		computed, err := exprColumn(c.value, b, c.read.Fields[0])
		if err != nil {
			return err
		}
		for i := range b.Len {
			stored, right = spark.AppendText(stored[:0], b.Columns[0], i), spark.AppendText(right[:0], computed, i)
			if bytes.Equal(stored, right) && b.Columns[0].Null(i) == computed.Null(i) {
				continue
			}
			if wrong == 0 {
				example = fmt.Sprintf("it is %.100q where %s is %.100q", stored, c.value.Text, right)
			}
			wrong++
		}
		return nil
	})
	return wrong, example, err
}
