package pgwire

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirstream/weir/internal/cell"
	"github.com/weirstream/weir/sql"
)

var (
	copiesOut  = regexp.MustCompile(`(?is)^\s*COPY\s+(.+)\s+TO\s+STDOUT\b(.*)$`)
	copyTable  = regexp.MustCompile(`(?is)^([^(]+?)\s*(?:\(([^)]*)\))?$`)
	copyOption = regexp.MustCompile(`(?i)^[\s,()]*(?:WITH\b\s*\(?\s*)?(?:(?:FORMAT\s+)?(CSV|TEXT)\b|(HEADER|ESCAPE_FORMULAS)\b(?:\s+(TRUE|ON|1|FALSE|OFF|0)\b)?|(DELIMITER|NULL)\s+(?:AS\s+)?(E?)'((?:[^']|'')*)')`)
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
	m := copiesOut.FindStringSubmatch(text)
	if m == nil {
		return nil, "", nil
	}
	c, from, rest := &copying{}, strings.TrimSpace(m[1]), strings.TrimRight(m[2], "; \t\r\n)")
	null := false
	for strings.Trim(rest, " \t\r\n,()") != "" {
		o := copyOption.FindStringSubmatch(rest)
		if o == nil {
			return nil, "", fault("0A000", fmt.Errorf("COPY TO STDOUT knows FORMAT csv or text, HEADER, DELIMITER, NULL and ESCAPE_FORMULAS, not %s", strings.TrimSpace(rest)))
		}
		rest = rest[len(o[0]):]
		value := strings.ReplaceAll(o[6], "''", "'")
		if o[5] != "" && value == `\t` {
			value = "\t"
		}
		switch {
		case o[1] != "":
			c.csv = strings.EqualFold(o[1], "csv")
		case o[2] != "":
			on := !strings.Contains(" FALSE OFF 0 ", " "+strings.ToUpper(o[3])+" ")
			if strings.EqualFold(o[2], "header") {
				c.header = on
			} else {
				c.escapeFormulas = on
			}
		case strings.EqualFold(o[4], "null"):
			c.null, null = value, true
		case len(value) != 1:
			return nil, "", fault("22023", errors.New("a delimiter of COPY is one character"))
		default:
			c.delimiter = value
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
	if !strings.HasPrefix(from, "(") {
		t := copyTable.FindStringSubmatch(from)
		if t == nil {
			return nil, "", fault("42601", fmt.Errorf("COPY wants a table or a query in parentheses, not %s", from))
		}
		if t[2] == "" {
			t[2] = "*"
		}
		return c, "SELECT " + t[2] + " FROM " + t[1], nil
	}
	return c, strings.TrimSuffix(from[1:], ")"), nil
}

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
