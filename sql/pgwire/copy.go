package pgwire

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirstream/weir/internal/cell"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/syntax"
)

// A copying is COPY … TO STDOUT: rows as lines of text.
type copying struct {
	csv, header     bool
	escapeFormulas  bool
	delimiter, null string
}

// copyOut reads COPY (query) TO STDOUT, or of a table, and returns the query; nil for other
// statements.
func copyOut(text string) (*copying, string, error) {
	statement, err := syntax.Parse(text, syntax.DuckDB)
	if err != nil {
		return nil, "", fault("42601", err)
	}
	n, ok := statement.(*syntax.Copy)
	if !ok || n.From || !strings.EqualFold(n.Target.Pos().Of(text), "stdout") {
		return nil, "", nil
	}
	c, err := copyOptions(n.Options)
	if n.Query != nil {
		return c, n.Query.Of(text), err
	}
	columns := "*"
	if n.Columns != nil {
		columns = text[n.Columns[0].From:n.Columns[len(n.Columns)-1].To]
	}
	return c, "SELECT " + columns + " FROM " + text[n.Table[0].From:n.Table[len(n.Table)-1].To], err
}

// copyOptions reads the options of COPY, in PostgreSQL's list form or in its older one without parentheses.
func copyOptions(text string) (*copying, error) {
	toks := slices.DeleteFunc(syntax.Lex(text, syntax.DuckDB), func(t syntax.Token) bool {
		return slices.ContainsFunc([]string{"(", ")", ",", "with", "as"}, t.Is)
	})
	c, null := &copying{}, false
	for i := 0; toks[i].Kind != syntax.EndToken; i++ {
		switch option, value := toks[i], toks[i+1]; {
		case option.Is("format") && (value.Is("csv") || value.Is("text")):
		case option.Is("csv"), option.Is("text"):
			c.csv = option.Is("csv")
		case option.Is("header"), option.Is("escape_formulas"):
			on, given := copySwitches[strings.ToLower(value.Text)]
			if given {
				i++
			}
			if option.Is("header") {
				c.header = on || !given
			} else {
				c.escapeFormulas = on || !given
			}
		case option.Is("null") && value.Kind == syntax.StringToken:
			c.null, null, i = value.Text, true, i+1
		case option.Is("delimiter") && value.Kind == syntax.StringToken:
			if len(value.Text) != 1 {
				return nil, fault("22023", errors.New("a delimiter of COPY is one character"))
			}
			c.delimiter, i = value.Text, i+1
		default:
			return nil, fault("0A000", fmt.Errorf("COPY TO STDOUT knows FORMAT csv or text, HEADER, DELIMITER, NULL and ESCAPE_FORMULAS, not %s", strings.TrimRight(text[option.From:], ")")))
		}
	}
	if c.delimiter == "" {
		if c.delimiter = "\t"; c.csv {
			c.delimiter = ","
		}
	}
	if !null && !c.csv {
		c.null = `\N`
	}
	return c, nil
}

var copySwitches = map[string]bool{"true": true, "on": true, "1": true, "false": false, "off": false, "0": false}

var escapes = strings.NewReplacer(`\`, `\\`, "\t", `\t`, "\n", `\n`, "\r", `\r`)

// line writes values as one line; nil is null.
func (c *copying) line(values [][]byte) *pgproto3.CopyData {
	var b bytes.Buffer
	for i, v := range values {
		if i > 0 {
			b.WriteString(c.delimiter)
		}
		text := string(v)
		if c.escapeFormulas {
			text = cell.EscapeFormula(text)
		}
		switch {
		case v == nil:
			b.WriteString(c.null)
		case !c.csv:
			if text = escapes.Replace(text); c.delimiter != "\t" {
				text = strings.ReplaceAll(text, c.delimiter, `\`+c.delimiter)
			}
			b.WriteString(text)
		case text == c.null || text == `\.` || strings.ContainsAny(text, c.delimiter+"\"\r\n"):
			b.WriteString(`"` + strings.ReplaceAll(text, `"`, `""`) + `"`)
		default:
			b.WriteString(text)
		}
	}
	b.WriteByte('\n')
	return &pgproto3.CopyData{Data: b.Bytes()}
}

// begin tells the client what comes.
func (c *copying) begin(to *conn, cols []sql.Column) {
	to.Send(&pgproto3.CopyOutResponse{ColumnFormatCodes: make([]uint16, len(cols))})
	if c.header {
		names := make([][]byte, len(cols))
		for i, col := range cols {
			names[i] = append([]byte{}, col.Name...)
		}
		to.Send(c.line(names))
	}
}
