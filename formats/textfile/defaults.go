package textfile

import (
	"bytes"
	"slices"

	"github.com/weirstream/weir/formats/cell"
)

// This file has what Options.Defaults and the header First leave to detection. A file that can be read by the defaults
// is read by them.

// firstLine makes the first row the header, unless that is a title or the wanted names show another separator.
func (t *layouts) firstLine(o Options) {
	most := 0
	for _, l := range t.all {
		if !o.Defaults && len(l.rows) > 0 && countUnquoted(l.rows[0].text, string(l.separator)) > most {
			t.layout, most = l, countUnquoted(l.rows[0].text, string(l.separator))
		}
	}
	if len(t.rows) == 0 {
		return
	}
	usual, index := t.layout, namesOf(o.Columns)
	usual.matched = known(&usual.rows[0], index)
	t.byNames(index)
	if t.matched > max(usual.matched, 1) && t.checkTitles() == nil {
		return
	}
	t.layout, t.header = usual, 0
	if usual.matched == 0 {
		t.header = t.titles()
	}
}

// titles counts the rows of one value above a header. A blank line above that or a number below must confirm it.
func (l *layout) titles() int {
	n := slices.IndexFunc(l.rows, func(row leader) bool { return row.filled != 1 || row.cells[0] == "" })
	if n <= 0 || l.rows[n].filled < 2 || l.rows[n].hasNumber() || len(l.rows[0].cells) == 2 {
		return 0
	}
	if l.rows[n].line > int64(n)+l.rows[0].line || n+1 < len(l.rows) && l.rows[n+1].hasNumber() {
		return n
	}
	return 0
}

func (l *leader) hasNumber() bool {
	return slices.ContainsFunc(l.cells, func(text string) bool {
		_, err := cell.Unclear.Number(nil, []byte(text))
		return err == nil
	})
}

// byPosition chooses the separator of a file without a header.
func (t *layouts) byPosition(o Options) {
	t.layout = t.all[0]
	fits := func(row leader) bool { return len(row.cells) == len(o.Columns) }
	if !o.Defaults || len(o.Columns) > 1 && !slices.ContainsFunc(t.rows, fits) {
		t.byWidth(len(o.Columns))
	}
}

// contradictsEscape reports whether a text was written without the escape character of its dialect: all its quotes
// make sense without that, and a cell has a doubled quote or an escape that escapes nothing.
func (d Dialect) contradictsEscape(text []byte, whole bool) (found bool) {
	escape, quote := d.Escape, d.quote()
	d.Escape = 0
	err := d.eachCell(text, whole, func(_ int, text []byte, quoted bool) {
		for i := 0; quoted && i < len(text); i++ {
			if text[i] == escape && i+1 < len(text) && (text[i+1] == escape || text[i+1] == quote) {
				i++
			} else if text[i] == escape || text[i] == quote {
				found = true
			}
		}
	})
	return found && err == nil
}

// mostlyLineFeeds reports whether at least half of the line breaks outside of quotes are line feeds.
func mostlyLineFeeds(text []byte) bool {
	return countUnquoted(text, "\n") >= countUnquoted(text, "\r")-countUnquoted(text, "\r\n")
}

func countUnquoted(text []byte, what string) (n int) {
	for i, part := range bytes.Split(text, []byte(`"`)) {
		if i%2 == 0 {
			n += bytes.Count(part, []byte(what))
		}
	}
	return n
}
