package driver

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"slices"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/stream/spi"
)

// A sum is what becomes of a table by the changes of an epoch: for each key the row that it has in the end.
type sum struct {
	table  string
	schema *column.Schema // of the rows, all columns that any has
	key    []int          // in schema
	fill   map[string]string
	begun  *column.Schema // the table is copied anew; nil: it is not
	copies []portion
	empty  bool // rows from before are gone

	rows  map[string]*outcome
	order []*outcome
	moved map[string][]*outcome // that lack values of a row with another key; by that
	left  *outcome              // the row whose key is just changing
}

// An outcome is what one key has in the end.
type outcome struct {
	gone bool
	from *column.Batch
	at   int32
	more map[string]cell // columns that from lacks
	lack []string        // columns that the log did not tell: they are as the table has them
	home string          // in the row with this key
}

// A cell is a value of a row.
type cell struct {
	v *column.Vector
	i int32
}

var told = []string{changes.KindColumn, changes.VersionColumn, changes.TimeColumn, changes.TableColumn}

// widen adds the columns of some rows.
func (s *sum) widen(rows *column.Schema) error {
	for _, f := range rows.Fields {
		if slices.Contains(told, f.Name) {
			continue
		}
		if text, is := f.Metadata[changes.FillMark]; is {
			var value string
			if err := json.Unmarshal(text, &value); err != nil {
				return err
			}
			s.fill[f.Name] = value
		}
		i := s.schema.Index(f.Name)
		if i < 0 {
			i = len(s.schema.Fields)
			s.schema.Fields = append(s.schema.Fields, column.Col(f.Name, f.Type))
			if err := s.came(f); err != nil {
				return err
			}
		}
		if to := &s.schema.Fields[i]; !to.Type.Equal(f.Type) {
			if column.Widens(to.Type, f.Type) {
				to.Type = f.Type
			} else if !column.Widens(f.Type, to.Type) {
				return fmt.Errorf("%s: table %s: column %s was %s and is %s now, which tables cannot follow: "+
					"stop the job, drop the table with its older versions, and %s: %w",
					mirrorWho, s.table, f.Name, to.Type, f.Type, spec.NewSnapshot, spi.ErrStop)
			}
		}
		if _, is := f.Metadata[changes.KeyMark]; is && !slices.Contains(s.key, i) {
			s.key = append(s.key, i)
		}
	}
	return nil
}

// came gives the rows that changed before a column was there what the database gave them.
func (s *sum) came(f column.Field) error {
	value, is := s.fill[f.Name]
	if !is || len(s.order) == 0 {
		return nil
	}
	v, err := filling(f, value)
	for _, o := range s.order {
		if o.more == nil {
			o.more = map[string]cell{}
		}
		o.more[f.Name] = cell{v, 0}
	}
	return err
}

// filling returns the value of a column in rows that were there before it.
func filling(f column.Field, value string) (*column.Vector, error) {
	v := column.NewVector(f.Type)
	if err := changes.AppendText(v, []byte(value)); err != nil {
		return nil, fmt.Errorf("default of column %s: %w", f.Name, err)
	}
	return v, nil
}

// sumUp reads what became of a table that has some columns.
func sumUp(ctx context.Context, store deltalake.Store, table string, have []column.Field, all []portion,
	memory *jobmem.Reservation) (*sum, error) {
	var bytes, rows int64 // that were read; only the last row of each key is kept
	s := &sum{table: table, schema: new(column.Schema), fill: map[string]string{}, rows: map[string]*outcome{}}
	for _, f := range have {
		s.schema.Fields = append(s.schema.Fields, column.Col(f.Name, f.Type))
	}
	for _, p := range all {
		var err error
		switch {
		case p.Begin != nil:
			*s = sum{table: table, begun: p.Begin, schema: new(column.Schema), fill: map[string]string{}, rows: map[string]*outcome{}}
			err = s.widen(p.Begin)
		case p.Copy:
			s.copies = append(s.copies, p)
		default:
			err = batchesOf(ctx, store, p, func(b *column.Batch) error {
				bytes, rows = bytes+mergeBytes(b), rows+int64(b.Len)
				if err := s.add(b); err != nil {
					return err
				}
				return memory.Resize(bytes / max(rows, 1) * int64(len(s.order)))
			})
		}
		if err != nil {
			return nil, err
		}
	}
	s.moved = map[string][]*outcome{}
	for key, o := range s.rows {
		if len(o.lack) > 0 && o.home != key {
			s.moved[o.home] = append(s.moved[o.home], o)
		}
	}
	return s, nil
}

// add sums up the changes of a batch.
func (s *sum) add(b *column.Batch) error {
	if err := s.widen(b.Schema); err != nil {
		return err
	}
	var lack []string
	for _, f := range s.schema.Fields {
		if b.Column(f.Name) == nil {
			lack = append(lack, f.Name)
		}
	}
	keys, kinds := s.keys(b), b.Column(changes.KindColumn)
	for i := range int32(b.Len) {
		kind := kinds.StringAt(int(i))
		if kind == changes.Columns { // widen has taken them
			continue
		}
		if kind == changes.Empty {
			s.empty, s.copies, s.rows, s.order = true, nil, map[string]*outcome{}, nil
			continue
		}
		key := string(appendRow(nil, keys, int(i)))
		was := s.rows[key]
		now := outcome{gone: kind == changes.Delete || kind == changes.Before, from: b, at: i, home: key}
		switch {
		case kind == changes.Before:
			s.left = &outcome{home: key, lack: lack}
			if was != nil {
				before := *was
				s.left = &before
			}
		case kind == changes.After && s.left != nil:
			now.keep(s.left, lack)
			s.left = nil
		case kind == changes.After:
			now.keep(was, lack)
		}
		if was == nil {
			was = new(outcome)
			s.rows[key], s.order = was, append(s.order, was)
		}
		*was = now
	}
	return nil
}

// keep takes the values that the log did not tell from the row that was there before; nil: from the table's.
func (o *outcome) keep(was *outcome, lack []string) {
	o.more = map[string]cell{}
	if was == nil {
		o.lack = slices.Clone(lack)
		return
	}
	o.home = was.home
	for _, name := range lack {
		if c, ok := was.value(name); ok {
			o.more[name] = c
		} else if was.from == nil || slices.Contains(was.lack, name) {
			o.lack = append(o.lack, name)
		}
	}
}

// value returns what a row has in a column.
func (o *outcome) value(name string) (cell, bool) {
	if o.from != nil && o.from.Column(name) != nil {
		return cell{o.from.Column(name), o.at}, true
	}
	c, ok := o.more[name]
	return c, ok
}

func (s *sum) keys(b *column.Batch) (keys []*column.Vector) {
	for _, i := range s.key {
		keys = append(keys, b.Column(s.schema.Fields[i].Name))
	}
	return keys
}

// meet gives outcomes what row i of a batch has, of which they lack values.
func (s *sum) meet(key string, b *column.Batch, i int32) (changed bool) {
	is, changed := s.rows[key]
	all := slices.Clone(s.moved[key])
	if changed && is.home == key {
		all = append(all, is)
	}
	for _, o := range all {
		for _, name := range o.lack {
			if v := b.Column(name); v != nil {
				o.more[name] = cell{v, i}
			}
		}
		o.lack = nil
	}
	return changed
}

// whole returns all rows that a table has that is copied anew: those of the copy that no change touched, and
// then what changed.
func (s *sum) whole(ctx context.Context, store deltalake.Store) iter.Seq2[*deltalake.Batch, error] {
	return func(yield func(*deltalake.Batch, error) bool) {
		over := fmt.Errorf("the reader has ended")
		for _, p := range s.copies {
			err := batchesOf(ctx, store, p, func(b *column.Batch) error {
				rows := make([]int32, 0, b.Len)
				keys := s.keys(b)
				var key []byte
				for i := range int32(b.Len) {
					if len(s.order) > 0 {
						key = appendRow(key[:0], keys, int(i))
						if s.meet(string(key), b, i) {
							continue
						}
					}
					rows = append(rows, i)
				}
				out := &column.Batch{Schema: new(column.Schema), Len: len(rows)}
				for k, f := range b.Schema.Fields {
					if s.schema.Index(f.Name) < 0 {
						continue
					}
					v := b.Columns[k]
					if len(rows) < b.Len {
						v = column.NewVector(f.Type)
						v.Gather(b.Columns[k], rows)
					}
					out.Schema.Fields, out.Columns = append(out.Schema.Fields, column.Col(f.Name, f.Type)), append(out.Columns, v)
				}
				for _, f := range s.schema.Fields {
					value, is := s.fill[f.Name]
					if !is || b.Column(f.Name) != nil {
						continue
					}
					v, err := filling(f, value)
					if err != nil {
						return err
					}
					all := column.NewVector(f.Type)
					all.Gather(v, make([]int32, out.Len))
					out.Schema.Fields, out.Columns = append(out.Schema.Fields, column.Col(f.Name, f.Type)), append(out.Columns, all)
				}
				if out.Len > 0 && !yield(out, nil) {
					return over
				}
				return nil
			})
			if err != nil {
				if err != over { //nolint:errorlint // it is that one
					yield(nil, err)
				}
				return
			}
		}
		b, err := s.batch(false)
		if err != nil || b.Len > 0 {
			yield(b, err)
		}
	}
}

// batch returns the rows that there are in the end; with gone also those that are to go, which a column more tells,
// and for each column that some rows leave as it is one that tells which.
func (s *sum) batch(gone bool) (*column.Batch, error) {
	schema := &column.Schema{Fields: slices.Clone(s.schema.Fields)}
	width := len(schema.Fields)
	var kept []string
	if gone {
		schema.Fields = append(schema.Fields, column.Col(goneColumn, column.Of(column.KindBoolean)))
		for _, o := range s.order {
			for _, name := range o.lack {
				if !slices.Contains(kept, name) {
					kept = append(kept, name)
					schema.Fields = append(schema.Fields, column.Col(keptColumn+name, column.Of(column.KindBoolean)))
				}
			}
		}
	}
	out := column.NewBatch(schema)
	cast := map[*column.Vector]*column.Vector{}
	for _, o := range s.order {
		if o.gone && !gone {
			continue
		}
		out.Len++
		for k, f := range schema.Fields[:width] {
			c, ok := o.value(f.Name)
			if !ok {
				out.Columns[k].AppendNull()
				continue
			}
			if !c.v.Type.Equal(f.Type) {
				if cast[c.v] == nil {
					v, err := column.Caster{Merge: true}.Column(c.v, f.Type, f.Name)
					if err != nil {
						return nil, err
					}
					cast[c.v] = v
				}
				c.v = cast[c.v]
			}
			out.Columns[k].AppendFrom(c.v, int(c.i))
		}
		if gone {
			out.Columns[width].AppendBool(o.gone)
			for k, name := range kept {
				out.Columns[width+1+k].AppendBool(slices.Contains(o.lack, name))
			}
		}
	}
	return out, nil
}

// keptColumn begins the name of a column that tells which rows leave another as it is.
const keptColumn = "weir: kept "
