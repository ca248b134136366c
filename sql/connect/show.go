package connect

import (
	"fmt"
	"html"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"

	"golang.org/x/text/width"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// show is DataFrame.show, and the table in a notebook. Its answer is one string.
func (r *request) show(m *wire.ShowString, draw func(display, *column.Batch) string) (*column.Batch, error) {
	f, err := r.batchFrame(m.Input)
	if err != nil {
		return nil, err
	}
	limit := int(min(max(m.NumRows, 0), math.MaxInt32-1))
	q := *f.Query
	if q.Limit != nil {
		q = *sqltext.SelectAll(&syntax.DerivedTable{Query: f.Query})
	}
	q.Limit = &syntax.Literal{Kind: syntax.Number, Value: strconv.Itoa(limit + 1)}
	out, err := r.runFrame(&q, f.Fields)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	rows, err := r.allRows(out)
	if err != nil {
		return nil, err
	}
	b := column.NewBatch(column.NewSchema(column.Field{Name: "show_string", Type: column.Of(column.KindString)}))
	b.Columns[0].AppendString(draw(display{limit, int(m.Truncate), m.Vertical, r.sql.TimeZone()}, rows))
	b.Len = 1
	return b, nil
}

// A display draws rows as Spark does.
type display struct {
	limit    int // of rows; a batch with more gets a footer
	truncate int // the longest cell; 0 for any length, and cells on the left
	vertical bool
	zone     *time.Location
}

const minColumnWidth = 3

var controlEscaper = strings.NewReplacer(
	"\n", `\n`, "\r", `\r`, "\t", `\t`, "\f", `\f`, "\b", `\b`, "\v", `\v`, "\a", `\a`)

// cells returns the names of the columns, and then the rows.
func (d display) cells(b *column.Batch) [][]string {
	values := spark.Display{Zone: spark.NewLocalTime(d.zone), Pretty: true}
	lines := make([][]string, 1+min(b.Len, d.limit))
	for k, f := range b.Schema.Fields {
		lines[0] = append(lines[0], controlEscaper.Replace(f.Name))
		for i := range lines[1:] {
			cell := controlEscaper.Replace(string(values.AppendText(nil, b.Columns[k], i)))
			lines[i+1] = append(lines[i+1], d.shorten(cell))
		}
	}
	return lines
}

func (d display) text(b *column.Batch) string {
	lines := d.cells(b)
	var out strings.Builder
	if d.vertical {
		drawRecords(&out, lines[0], lines[1:])
	} else {
		drawGrid(&out, lines, d.truncate > 0)
	}
	if d.vertical && len(lines) == 1 {
		return "(0 rows)"
	}
	return out.String() + d.footer(b.Len)
}

func (d display) html(b *column.Batch) string {
	var out strings.Builder
	out.WriteString("<table border='1'>\n")
	tag := "th"
	for _, line := range d.cells(b) {
		out.WriteString("<tr>")
		for _, cell := range line {
			fmt.Fprintf(&out, "<%s>%s</%s>", tag, html.EscapeString(cell), tag)
		}
		out.WriteString("</tr>\n")
		tag = "td"
	}
	out.WriteString("</table>\n")
	if footer := d.footer(b.Len); footer != "" {
		out.WriteString(footer + "\n")
	}
	return out.String()
}

func (d display) footer(rows int) string {
	switch {
	case rows <= d.limit:
		return ""
	case d.limit == 1:
		return "only showing top 1 row"
	}
	return fmt.Sprintf("only showing top %d rows", d.limit)
}

// shorten counts UTF-16 units, as Java does.
func (d display) shorten(cell string) string {
	switch units := utf16.Encode([]rune(cell)); {
	case d.truncate <= 0 || len(units) <= d.truncate:
		return cell
	case d.truncate < 4:
		return string(utf16.Decode(units[:d.truncate]))
	default:
		return string(utf16.Decode(units[:d.truncate-3])) + "..."
	}
}

func drawGrid(out *strings.Builder, lines [][]string, alignRight bool) {
	widths, rule := make([]int, len(lines[0])), make([]string, len(lines[0]))
	for k := range widths {
		for _, line := range lines {
			widths[k] = max(widths[k], minColumnWidth, screenWidth(line[k]))
		}
		rule[k] = strings.Repeat("-", widths[k])
	}
	border := "+" + strings.Join(rule, "+") + "+\n"
	out.WriteString(border)
	for i, line := range lines {
		for k := range line {
			line[k] = padCell(line[k], widths[k], alignRight)
		}
		out.WriteString("|" + strings.Join(line, "|") + "|\n")
		if i == 0 {
			out.WriteString(border)
		}
	}
	out.WriteString(border)
}

func drawRecords(out *strings.Builder, names []string, rows [][]string) {
	left, right := minColumnWidth, minColumnWidth
	for k, name := range names {
		left = max(left, screenWidth(name))
		for _, row := range rows {
			right = max(right, screenWidth(row[k]))
		}
	}
	for i, row := range rows {
		title := fmt.Sprint("-RECORD ", i)
		out.WriteString(title + strings.Repeat("-", max(0, left+right+5-len(title))) + "\n")
		for k, cell := range row {
			fmt.Fprintf(out, " %s | %s \n", padCell(names[k], left, false), padCell(cell, right, false))
		}
	}
}

func padCell(cell string, to int, alignRight bool) string {
	blanks := strings.Repeat(" ", to-screenWidth(cell))
	if alignRight {
		return blanks + cell
	}
	return cell + blanks
}

// screenWidth counts East Asian characters and surrogate pairs twice. Symbols such as U+2705 count once, as in Spark.
func screenWidth(text string) (n int) {
	for _, r := range text {
		kind, isSymbol := width.LookupRune(r).Kind(), r >= 0x2000 && r < 0x2E80
		if r > 0xFFFF || !isSymbol && (kind == width.EastAsianWide || kind == width.EastAsianFullwidth) {
			n++
		}
		n++
	}
	return n
}
