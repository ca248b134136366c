package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/formats/cell"
)

func faultf(format string, args ...any) error { return fmt.Errorf(format, args...) }

// ErrEmpty reports that a text has no line from which the columns could come.
var ErrEmpty = errors.New("it is empty: no line names its columns")

// leadingRows are looked at to find the header and the separator.
const leadingRows = 40

var separators = []byte{',', ';', '\t', '|'}

// A leader is one of the first rows.
type leader struct {
	text   []byte
	cells  []string
	quoted []bool
	end    int64 // offset behind it
	line   int64
	filled int   // cells that are not empty
	err    error // of the cell after the last one
}

// names returns the row as names of columns.
func (l *leader) names() []string {
	out := make([]string, len(l.cells))
	for i, c := range l.cells {
		out[i] = strings.TrimSpace(c)
	}
	return out
}

// A layout is the first rows as one separator cuts them.
type layout struct {
	separator byte
	rows      []leader // without empty ones
	header    int      // of rows; -1: none
	matched   int      // columns that the header has
}

// A layouts is what the separators make of a text.
type layouts struct {
	layout // the one that was chosen
	all    []layout
}

func (f *Form) leading(sample []byte, whole bool, o Options) *layouts {
	t := &layouts{}
	for _, sep := range separators {
		if o.Separator == 0 || o.Separator == sep {
			t.all = append(t.all, f.rows(sample, whole, sep))
		}
	}
	if len(t.all) == 0 {
		t.all = append(t.all, f.rows(sample, whole, o.Separator))
	}
	return t
}

func (f *Form) rows(sample []byte, whole bool, sep byte) layout {
	out := layout{separator: sep, header: -1}
	d := Dialect{End: f.End, Separator: sep, Syntax: f.Syntax}
	line := f.Lines
	for at := f.Body; len(out.rows) < leadingRows; {
		n := d.Record(sample[at:], whole)
		if n == 0 {
			break
		}
		record := sample[at : at+int64(n)]
		at += int64(n)
		line++
		row := leader{end: at, line: line}
		line += int64(bytes.Count(d.Trim(record), []byte{f.End}))
		if record = d.Trim(record); d.Blank(record) || d.IsComment(record) {
			continue
		}
		row.text = record
		var scratch []byte
		for more := true; more; {
			var text []byte
			var quoted bool
			if text, quoted, record, more, row.err = d.Cell(record, &scratch); row.err != nil {
				break
			}
			if len(bytes.TrimSpace(text)) > 0 {
				row.filled++
			}
			row.cells, row.quoted = append(row.cells, string(text)), append(row.quoted, quoted)
		}
		out.rows = append(out.rows, row)
	}
	return out
}

// choose finds separator and header.
func (t *layouts) choose(o Options) error {
	t.layout = t.all[0]
	switch {
	case o.Header == Absent:
		t.byPosition(o)
		return nil
	case o.Header == First:
		t.firstLine(o)
		return nil
	case len(o.Columns) == 0:
		return t.byShape()
	}
	index := namesOf(o.Columns)
	t.byNames(index)
	switch {
	case o.Header == Maybe && !t.complete(o, index),
		o.Header == Maybe && o.Defaults && (t.matched < len(o.Columns) || t.checkTitles() != nil):
		t.byPosition(o)
		return nil
	case t.header < 0:
		t.fullest()
		return nil
	}
	return t.checkTitles()
}

func namesOf(columns []Column) *cell.Names {
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = c.Name
	}
	return cell.NewNames(names)
}

// byNames chooses the separator and the row with the most wanted names.
func (t *layouts) byNames(index *cell.Names) {
	for _, l := range t.all {
		for i := range l.rows {
			if n := known(&l.rows[i], index); n > l.matched {
				l.header, l.matched = i, n
			}
		}
		if l.matched > t.matched {
			t.layout = l
		}
	}
}

// checkTitles refuses rows above the header that may be data.
func (t *layouts) checkTitles() error {
	for i := range t.rows[:t.header] {
		if above := &t.rows[i]; above.filled >= t.rows[t.header].filled {
			return faultf("line %d has the columns' names, but line %d above it has as many values: remove what stands above the header", t.rows[t.header].line, above.line)
		}
	}
	return nil
}

// known counts the columns that a row names.
func known(row *leader, index *cell.Names) (n int) {
	met := map[int]bool{}
	for _, c := range row.cells {
		if i, _ := index.Find([]byte(strings.TrimSpace(c))); i >= 0 && !met[i] {
			met[i] = true
			n++
		}
	}
	return n
}

// complete reports whether the header is one beyond doubt, or at least meant to be: a
// row of data could hold a column's name as a value.
func (l *layout) complete(o Options, index *cell.Names) bool {
	if l.header < 0 {
		return false
	}
	row := &l.rows[l.header]
	met := map[int]bool{}
	for _, c := range row.cells {
		i, _ := index.Find([]byte(strings.TrimSpace(c)))
		met[i] = true
	}
	if 2*l.matched > row.filled {
		return true
	}
	for i, c := range o.Columns {
		if !c.Optional && !met[i] {
			return false
		}
	}
	return row.filled != len(o.Columns) || 2*l.matched >= row.filled
}

// byWidth chooses the separator that gives the most rows of so many cells.
func (t *layouts) byWidth(want int) {
	best := 0
	for _, l := range t.all {
		fit := 0
		for i := range l.rows {
			if len(l.rows[i].cells) == want {
				fit++
			}
		}
		if fit > best || fit == best && fit > 0 && l.separator == ';' && l.decimalCommas() {
			best, t.layout = fit, l
		}
	}
}

// decimalCommas reports whether every comma in a cell belongs to a number.
func (l *layout) decimalCommas() bool {
	for i := range l.rows {
		for _, c := range l.rows[i].cells {
			if strings.Contains(c, ",") {
				if _, err := cell.Comma.Number(nil, []byte(c)); err != nil {
					return false
				}
			}
		}
	}
	return true
}

// fullest chooses the row with the most values: the one that should be the header.
func (t *layouts) fullest() {
	most := 0
	for _, l := range t.all {
		for i := range l.rows {
			if n := l.rows[i].filled; n > most {
				most, l.header = n, i
				t.layout = l
			}
		}
	}
}

// byShape chooses the separator under which most rows are of one width, and the first
// full row of names as the header.
func (t *layouts) byShape() error {
	best, most := 0, 0
	for _, l := range t.all {
		widths := map[int]int{}
		width, rows := 0, 0
		for i := range l.rows {
			w := len(l.rows[i].cells)
			if widths[w]++; widths[w] > rows || widths[w] == rows && w > width {
				width, rows = w, widths[w]
			}
		}
		if width > 1 && (rows > best || rows == best && width > most) {
			best, most, t.layout = rows, width, l
		}
	}
	fullest := 0 // less than the width if the rows are padded
	for _, row := range t.rows {
		fullest = max(fullest, row.filled)
	}
	for i := range t.rows {
		row := &t.rows[i]
		if row.filled < min(most-1, fullest) || row.filled == 0 {
			continue // a title
		}
		for _, name := range row.names() {
			if _, err := cell.Unclear.Number(nil, []byte(name)); err == nil {
				return faultf("line %d should name the columns and holds the number %s: put a header above it", row.line, name)
			}
		}
		t.header = i
		return nil
	}
	return ErrEmpty
}

// spaced reports whether a space follows each separator.
func (l *layout) spaced() bool {
	from, to := 0, len(l.rows)
	if l.header >= 0 {
		from, to = l.header, l.header+1
	}
	found := false
	for i := range l.rows[from:to] {
		row := &l.rows[from+i]
		for k, c := range row.cells {
			if k == 0 || c == "" || row.quoted[k] {
				continue
			}
			if c[0] != ' ' {
				return false
			}
			found = true
		}
	}
	return found
}

// quoted reports whether every cell is in quotes.
func (l *layout) quoted() bool {
	for i := range l.rows {
		if slices.Contains(l.rows[i].quoted, false) {
			return false
		}
	}
	return len(l.rows) > 0
}
