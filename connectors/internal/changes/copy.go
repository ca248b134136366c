package changes

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
)

// chunkRows is how many rows one statement copies.
const chunkRows = 20_000

// copied is what a row of a copy says of itself.
func (r *Reader) copied() string {
	if r.Keeps {
		return Copy
	}
	return Insert
}

// Copy reads what tables have that were not copied yet, all as of one moment.
func (r *Reader) Copy(ctx context.Context) error {
	var todo []*Relation
	for _, rel := range r.There() {
		if id, is := r.At.Tables[rel.Name]; !is || id != rel.ID {
			todo = append(todo, rel)
		}
	}
	r.copying.Store(len(todo) > 0)
	if len(todo) == 0 {
		return nil
	}
	s, err := r.Server.Connect(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	seen, end, err := r.Server.Freeze(ctx, s, true)
	if err != nil {
		return err
	}
	if r.At.Tables == nil {
		r.At.Tables = map[string]uint32{}
	}
	if r.At.At == "" {
		r.At.At = end
	}
	for _, rel := range todo {
		if _, again := r.At.Tables[rel.Name]; r.FromNow && !again {
			r.At.Tables[rel.Name] = rel.ID
		} else if err := r.table(ctx, s, rel, seen); err != nil {
			return fmt.Errorf("table %s: %w", rel.Name, err)
		} else {
			r.At.Until = end
		}
	}
	r.copying.Store(false)
	return r.Moved(r.At.At, Moment{Micros: r.Env.Now()})
}

// table copies one, from where an earlier copy of it ended.
func (r *Reader) table(ctx context.Context, s Session, rel *Relation, seen string) error {
	if err := r.CheckColumns(rel.Table); err != nil {
		return err
	}
	at := Moment{Micros: r.Env.Now()}
	mine := func(p Part) bool { return p.Table == rel.Name }
	id, known := r.At.Tables[rel.Name]
	if known && id != ^rel.ID { // another one had its name
		r.At.Parts = slices.DeleteFunc(r.At.Parts, mine)
	}
	if !slices.ContainsFunc(r.At.Parts, mine) {
		if err := r.begin(rel, at, known); err != nil {
			return err
		}
	}
	r.At.Tables[rel.Name] = ^rel.ID
	r.At.Parts = slices.DeleteFunc(r.At.Parts, func(p Part) bool { return mine(p) && p.To == nil })
	var after []string
	for _, p := range r.At.Parts {
		if mine(p) {
			after = p.To
		}
	}
	r.At.Parts = append(r.At.Parts, Part{Table: rel.Name, Seen: seen})
	part := &r.At.Parts[len(r.At.Parts)-1]
	for n := chunkRows; n == chunkRows; {
		sql := "SELECT " + rel.list() + " FROM " + rel.SQL
		if after != nil {
			sql += fmt.Sprintf(" WHERE (%s) > (%s)", rel.keys(nil), rel.keys(after))
		}
		n = 0
		if err := r.result(ctx, s, fmt.Sprintf("%s ORDER BY %s LIMIT %d", sql, rel.keys(nil), chunkRows), rel, at, func(values []Value) error {
			n++
			if after = rel.keyOf(values); !r.Rows.Full() {
				return nil
			}
			part.To = after
			return r.Hand(at.Micros, rel.Name, false)
		}); err != nil {
			return err
		}
	}
	part.To = after
	r.At.Tables[rel.Name] = rel.ID
	return r.Hand(at.Micros, rel.Name, false)
}

// begin tells a sink that keeps tables as they are that one is copied, and others that the rows are gone of one that was
// known.
func (r *Reader) begin(rel *Relation, at Moment, known bool) error {
	kind, values := Begin, make([]Value, len(rel.Columns))
	if !r.Keeps {
		if !known {
			return nil
		}
		kind, r.replacing = Empty, r.Follows()
		for i := range values {
			values[i].Absent = true
		}
	}
	if err := r.Rows.Add(rel.Table, kind, at, values); err != nil {
		return err
	}
	r.Rows.applyAs(spec.Truncate)
	return r.Hand(at.Micros, rel.Name, true)
}

// complete tells such a sink that the tables are a state of the database.
func (r *Reader) complete(at Moment) error {
	if !r.Keeps {
		return nil
	}
	if err := r.Rows.Add(new(Table), Whole, at, nil); err != nil {
		return err
	}
	return r.Hand(at.Micros, "", true)
}

// result adds the rows of a statement, whose columns may be known by the result alone. row is told of each.
func (r *Reader) result(ctx context.Context, s Session, sql string, rel *Relation, at Moment, row func(values []Value) error) error {
	var values []Value
	return s.Query(ctx, sql, func(columns []Column) {
		if rel.Columns == nil {
			rel.Columns = columns
		}
		values = make([]Value, len(rel.Columns))
	}, func(texts [][]byte) error {
		for i, text := range texts {
			values[i] = Value{Text: text}
		}
		if err := r.Rows.Add(rel.Table, r.copied(), at, values); err != nil {
			return err
		}
		return row(values)
	})
}

// once reads all rows and ends.
func (r *Reader) once(ctx context.Context) error {
	if err := r.readAll(ctx); err != nil {
		return err
	}
	return r.Put(Piece{Next: r.At, Over: true})
}

// readAll reads all rows of the tables or the query, as of one moment. No checkpoint comes before the next piece.
func (r *Reader) readAll(ctx context.Context) error {
	s, err := r.Server.Connect(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	if _, _, err := r.Server.Freeze(ctx, s, false); err != nil {
		return err
	}
	at := Moment{Micros: r.Env.Now()}
	all := r.Relations
	if r.Query != "" {
		all = []*Relation{{Table: &Table{Name: "query"}, SQL: "(" + r.Query + ") q"}}
	}
	for _, rel := range all {
		if err := r.begin(rel, at, false); err != nil {
			return err
		}
		if err := r.result(ctx, s, "SELECT "+rel.list()+" FROM "+rel.SQL, rel, at, func([]Value) error {
			if r.Rows.Full() {
				r.torn = true
				return r.Hand(at.Micros, rel.Name, true)
			}
			return nil
		}); err != nil {
			return fmt.Errorf("%s: %w", rel.Name, err)
		}
		if err := r.Hand(at.Micros, rel.Name, true); err != nil {
			return err
		}
	}
	return r.complete(at)
}

// list returns the columns for a SELECT.
func (r *Relation) list() string {
	var names []string
	for _, a := range r.Attributes {
		names = append(names, a.SQL)
	}
	if names == nil {
		return "*"
	}
	return strings.Join(names, ", ")
}

// keys returns the columns of the key for a statement, or with values these.
func (r *Relation) keys(values []string) string {
	var out []string
	for k, i := range r.Key {
		if a := r.Attributes[i]; values != nil {
			out = append(out, a.Literal(values[k]))
		} else {
			out = append(out, a.SQL)
		}
	}
	return strings.Join(out, ", ")
}

// keyOf returns the text of a row's key.
func (r *Relation) keyOf(values []Value) (key []string) {
	for _, i := range r.Key {
		key = append(key, string(values[i].Text))
	}
	return key
}
