package upsert

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/connectors/internal/outbox"
	"github.com/weirstream/weir/deltalake/column"
)

// A line is a row as statements have it.
type line struct {
	row       int    // its number in the epoch
	key, text string // lines with the same key write the same row
	deleted   bool   // it deletes the row of its key, which is all that text has
	why       error  // it is refused
}

// A writing is the rows of an epoch on their way into a transaction. Where rows may be refused it finds those that the
// database can never take, and writes the others.
type writing struct {
	*Committer
	head, end  string            // of each INSERT
	deleteHead string            // of each DELETE
	lastWrite  map[string]int    // by the key of a delete, the last row that writes it again; nil before the first delete
	refused    map[string][]line // by key, but those that a later row makes good
}

func (c *Committer) writing() *writing {
	var all, key, others []string
	for _, col := range c.columns {
		name := c.dialect.Quote(cmp.Or(c.inTable[col.Name], col.Name))
		if all = append(all, name); slices.Contains(c.Key, col.Name) {
			key = append(key, name)
		} else {
			others = append(others, name)
		}
	}
	w := &writing{Committer: c, refused: map[string][]line{}, head: "INSERT INTO " + c.rel.SQL + " (" + strings.Join(all, ", ") + ") VALUES "}
	if key != nil {
		w.end = c.dialect.Conflict(key, others)
		w.deleteHead = "DELETE FROM " + c.rel.SQL + " WHERE (" + strings.Join(key, ", ") + ") IN ("
	}
	return w
}

// epoch writes all rows, and returns how many there are.
//
// A row may break a constraint that is checked at the end of the transaction. Then all are written again with each
// statement checked, and those that are refused once more behind the others, for as long as that helps: they may refer to later
// rows. Of rows that refer to each other in a circle all are refused then.
func (w *writing) epoch(ctx context.Context, batches *outbox.Epoch) (int, error) {
	if !w.refuses || w.dialect.Settle == "" {
		return w.all(ctx, batches)
	}
	if err := w.do(ctx, "SAVEPOINT weir_epoch"); err != nil {
		return 0, err
	}
	rows, err := w.all(ctx, batches)
	if err == nil {
		err = w.do(ctx, w.dialect.Settle)
	}
	if err == nil || !w.dialect.Unfit(err) {
		return rows, err
	}
	clear(w.refused)
	if err := w.do(ctx, "ROLLBACK TO SAVEPOINT weir_epoch", w.dialect.Settle); err != nil {
		return 0, err
	}
	if _, err = w.all(ctx, batches); err != nil {
		return 0, err
	}
	for again, before := w.lasting(), 0; len(again) != before; again = w.lasting() {
		before = len(again)
		clear(w.refused)
		for some := range slices.Chunk(byKey(again), rowsAtOnce) {
			if err := w.put(ctx, some); err != nil {
				return 0, err
			}
		}
	}
	return rows, nil
}

// all writes the rows batch by batch.
func (w *writing) all(ctx context.Context, batches *outbox.Epoch) (rows int, err error) {
	err = batches.Each(ctx, func(text []byte) error {
		lines, err := w.lines(text, rows)
		if err != nil {
			return err
		}
		rows += len(lines)
		if w.lastWrite == nil && slices.ContainsFunc(lines, func(l line) bool { return l.deleted }) {
			if err := w.findLastWrites(ctx, batches); err != nil {
				return err
			}
		}
		return w.put(ctx, byKey(slices.DeleteFunc(lines, func(l line) bool { return l.deleted && w.lastWrite[l.key] > l.row })))
	})
	return rows, err
}

// findLastWrites finds the keys that are deleted and written again within the epoch. Their rows are updated in place, so
// that no foreign key cascades and columns that the sink does not write keep their values.
func (w *writing) findLastWrites(ctx context.Context, batches *outbox.Epoch) error {
	w.lastWrite = map[string]int{}
	rows := 0
	return batches.Each(ctx, func(text []byte) error {
		lines, err := w.lines(text, rows)
		rows += len(lines)
		for _, l := range lines {
			if _, known := w.lastWrite[l.key]; l.deleted {
				w.lastWrite[l.key] = -1
			} else if known {
				w.lastWrite[l.key] = l.row
			}
		}
		return err
	})
}

// lasting returns the lines that are refused, in order.
func (w *writing) lasting() (all []line) {
	for _, lines := range w.refused {
		all = append(all, lines...)
	}
	slices.SortFunc(all, func(a, b line) int { return a.row - b.row })
	return all
}

// lines reads a batch whose first row has a number.
func (w *writing) lines(text []byte, first int) (lines []line, err error) {
	rows, err := outbox.Rows(text)
	if err != nil {
		return nil, err
	}
	lines = make([]line, len(rows))
	for i, row := range rows {
		if lines[i], err = w.line(row, first+i); err != nil {
			return nil, err
		}
	}
	return lines, nil
}

func (w *writing) line(text []byte, number int) (l line, err error) {
	l.row = number
	text, l.deleted = outbox.CutDelete(text)
	row, err := w.matcher.byColumn(text)
	if err != nil {
		return l, err
	}
	var values, key []string
	for _, col := range w.columns {
		v, err := w.value(row[col.Name], col.Type)
		if err != nil {
			return l, fmt.Errorf("column %s: %w", col.Name, err)
		}
		values = append(values, v)
		if !slices.Contains(w.Key, col.Name) {
			continue
		}
		if col.Type.Kind == column.KindString && v != "NULL" { // an INSERT converts a number to text, and a comparison does not
			v = w.dialect.Literal(outbox.Member(row, col.Name), col.Type)
		}
		key = append(key, v)
	}
	if l.deleted {
		values = key
	}
	if key == nil {
		key = []string{strconv.Itoa(number)}
	}
	l.key, l.text = strings.Join(key, "\x00"), "("+strings.Join(values, ", ")+")"
	if w.matchKey != nil {
		l.text = w.statement(row, values)
	}
	return l, nil
}

// byKey puts lines with the same key together.
func byKey(lines []line) (all [][]line) {
	at := map[string]int{}
	for _, l := range lines {
		i, ok := at[l.key]
		if !ok {
			i = len(all)
			at[l.key], all = i, append(all, nil)
		}
		all[i] = append(all[i], l)
	}
	return all
}

// put writes the last line of each key. Where rows may be refused it finds those that the database can never take, by halves,
// and writes the lines before theirs.
func (w *writing) put(ctx context.Context, rows [][]line) error {
	if len(rows) == 0 {
		return nil
	}
	sql := w.statements(rows)
	if !w.refuses {
		return w.do(ctx, sql...)
	}
	err := w.do(ctx, append([]string{"SAVEPOINT weir"}, sql...)...)
	if err == nil {
		for _, lines := range rows {
			taken := lines[len(lines)-1]
			if earlier := w.refused[taken.key]; earlier != nil {
				w.refused[taken.key] = slices.DeleteFunc(earlier, func(l line) bool { return l.row < taken.row })
			}
		}
		return nil
	}
	if !w.dialect.Unfit(err) {
		return err
	}
	if back := w.do(ctx, "ROLLBACK TO SAVEPOINT weir"); back != nil {
		return back
	}
	if n := len(rows); n > 1 {
		if err := w.put(ctx, rows[:n/2]); err != nil {
			return err
		}
		return w.put(ctx, rows[n/2:])
	}
	lines := rows[0]
	refused := lines[len(lines)-1]
	refused.why = err
	w.refused[refused.key] = append(w.refused[refused.key], refused)
	if lines = lines[:len(lines)-1]; len(lines) == 0 {
		return nil
	}
	return w.put(ctx, [][]line{lines})
}

// statements returns those that write the last line of each key. Deletes keep their place among the other lines,
// because unique and foreign keys may depend on the order.
func (w *writing) statements(rows [][]line) (all []string) {
	last := make([]line, len(rows))
	for i, lines := range rows {
		last[i] = lines[len(lines)-1]
	}
	if slices.ContainsFunc(last, func(l line) bool { return l.deleted }) {
		slices.SortFunc(last, func(a, b line) int { return a.row - b.row })
	}
	for len(last) > 0 {
		var texts []string
		deleted := last[0].deleted
		for ; len(last) > 0 && last[0].deleted == deleted; last = last[1:] {
			texts = append(texts, last[0].text)
		}
		if deleted {
			all = append(all, w.deleteHead+strings.Join(texts, ", ")+")")
		} else if w.matchKey != nil { // each line is a whole statement
			all = append(all, texts...)
		} else {
			all = append(all, w.head+strings.Join(texts, ", ")+w.end)
		}
	}
	return all
}

// value writes one of JSON for a statement.
func (c *Committer) value(v json.RawMessage, t *column.Type) (string, error) {
	switch {
	case v == nil && c.matcher != nil:
		return "DEFAULT", nil
	case v == nil || string(v) == "null":
		return "NULL", nil
	case v[0] == '{' || v[0] == '[':
		text, err := normalJSON(v)
		return c.dialect.Literal(text, t), err
	case v[0] != '"': // a number or a boolean
		return string(v), nil
	case t.Kind == column.KindBinary:
		var b []byte
		err := json.Unmarshal(v, &b)
		return c.dialect.Literal(string(b), t), err
	}
	var text string
	err := json.Unmarshal(v, &text)
	if converted := convertText(text, t); converted != "" && c.matcher != nil {
		return converted, err
	}
	return c.dialect.Literal(text, t), err
}

// normalJSON returns a JSON value without spaces, and with the members of objects sorted.
func normalJSON(text []byte) (string, error) {
	var v any
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		return "", err
	}
	text, err := json.Marshal(v)
	return string(text), err
}
