package pgwire

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
)

// A copyFormat is how the rows of a COPY are written.
type copyFormat struct {
	csv, binary, header bool
	escapeFormulas      bool
	delimiter, null     string
	quote, escape       string // of CSV
}

// binarySignature begins the binary format. Flags and the length of an extension follow it.
const binarySignature = "PGCOPY\n\xff\r\n\x00"

var errCopyFile = faultf("0A000", "this server copies only to and from its clients: use COPY … TO STDOUT or COPY … FROM STDIN")

// copy runs COPY … TO STDOUT or FROM STDIN.
func (c *conn) copy(ctx context.Context, text string, p *portal, out *answer) error {
	toks := syntax.Lex(text, c.settings.grammar)
	if toks[1].Is("(") {
		end := closing(toks, 1)
		if end+2 >= len(toks) || !toks[end+1].Is("to") || !toks[end+2].Is("stdout") {
			return errCopyFile
		}
		return c.copyOut(ctx, request{text: text[toks[1].To:toks[end].From], params: p.params}, text[toks[end+2].To:], out)
	}
	statement, err := syntax.Parse(text, syntax.DuckDB) // drivers write these, and quote names as PostgreSQL does
	if err != nil {
		return err
	}
	n, ok := statement.(*syntax.Copy)
	switch {
	case ok && n.From && strings.EqualFold(n.Target.Pos().Of(text), "stdin"):
		return c.copyIn(ctx, text, n.Options, out)
	case !ok || n.From || !strings.EqualFold(n.Target.Pos().Of(text), "stdout"):
		return errCopyFile
	}
	columns := "*"
	if n.Columns != nil {
		columns = text[n.Columns[0].From:n.Columns[len(n.Columns)-1].To]
	}
	query := "SELECT " + columns + " FROM " + text[n.Table[0].From:n.Table[len(n.Table)-1].To]
	return c.copyOut(ctx, request{text: query, native: true}, n.Options, out)
}

func (c *conn) copyOut(ctx context.Context, query request, options string, out *answer) (err error) {
	if out.copy, err = copyOptions(options); err != nil {
		return err
	}
	out.formats = []int16{int16(out.copy.code())}
	if err := c.requireQuery(query); err != nil {
		return err
	}
	return c.run(ctx, query, out)
}

// copyOptions reads the options of COPY, in PostgreSQL's list form or in its older one without parentheses.
func copyOptions(text string) (*copyFormat, error) {
	toks := slices.DeleteFunc(syntax.Lex(text, syntax.DuckDB), func(t syntax.Token) bool {
		return slices.ContainsFunc([]string{"(", ")", ",", "with", "as"}, t.Is)
	})
	c, null := &copyFormat{quote: `"`}, false
	switches := map[string]*bool{"header": &c.header, "escape_formulas": &c.escapeFormulas, "freeze": new(bool)}
	characters := map[string]*string{"delimiter": &c.delimiter, "quote": &c.quote, "escape": &c.escape}
	formats := []string{"text", "csv", "binary"}
	for i := 0; toks[i].Kind != syntax.EndToken; i++ {
		option, value := strings.ToLower(toks[i].Text), toks[i+1]
		switch word := strings.ToLower(value.Text); {
		case option == "format" && slices.Contains(formats, word):
		case slices.Contains(formats, option):
			c.csv, c.binary = option == "csv", option == "binary"
		case switches[option] != nil:
			on, given := copySwitches[word]
			if given {
				i++
			}
			*switches[option] = on || !given
		case option == "null" && value.Kind == syntax.StringToken:
			c.null, null, i = value.Text, true, i+1
		case option == "encoding" && fixed["client_encoding"].MatchString(word):
			i++
		case characters[option] != nil && value.Kind == syntax.StringToken:
			if len(value.Text) != 1 || strings.ContainsAny(value.Text, "\r\n") {
				return nil, faultf("22023", "the %s of COPY must be one character, and no line break", option)
			}
			*characters[option], i = value.Text, i+1
		default:
			return nil, faultf("0A000", "COPY knows FORMAT text, csv or binary, HEADER, DELIMITER, NULL, QUOTE, ESCAPE and ESCAPE_FORMULAS, not %s", strings.TrimRight(text[toks[i].From:], ")"))
		}
	}
	if c.binary && (c.header || c.escapeFormulas || null || c.delimiter != "") || !c.csv && (c.quote != `"` || c.escape != "") {
		return nil, faultf("42601", "the binary format of COPY takes no options, and only CSV takes QUOTE and ESCAPE")
	}
	c.escape = cmp.Or(c.escape, c.quote)
	if c.csv {
		c.delimiter = cmp.Or(c.delimiter, ",")
	} else if !null {
		c.null = `\N`
	}
	c.delimiter = cmp.Or(c.delimiter, "\t")
	return c, nil
}

// code returns the protocol's number for the format of the values.
func (c *copyFormat) code() uint16 {
	if c.binary {
		return 1
	}
	return 0
}

var copySwitches = map[string]bool{"true": true, "on": true, "1": true, "false": false, "off": false, "0": false}

var escapes = strings.NewReplacer(`\`, `\\`, "\t", `\t`, "\n", `\n`, "\r", `\r`)

// line writes values as one line; nil is null.
func (c *copyFormat) line(values [][]byte) []byte {
	if c.binary {
		return binaryRow(values)
	}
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
		case text == c.null || text == `\.` || strings.ContainsAny(text, c.delimiter+c.quote+"\r\n"):
			if c.escape != c.quote {
				text = strings.ReplaceAll(text, c.escape, c.escape+c.escape)
			}
			b.WriteString(c.quote + strings.ReplaceAll(text, c.quote, c.escape+c.quote) + c.quote)
		default:
			b.WriteString(text)
		}
	}
	b.WriteByte('\n')
	return b.Bytes()
}

func binaryRow(values [][]byte) []byte {
	row := binary.BigEndian.AppendUint16(nil, uint16(len(values)))
	for _, v := range values {
		size := uint32(len(v))
		if v == nil {
			size = math.MaxUint32
		}
		row = append(binary.BigEndian.AppendUint32(row, size), v...)
	}
	return row
}

// begin tells the client what comes. It returns the bytes that must precede the next row in its message, which is
// where drivers expect the binary header.
func (c *copyFormat) begin(to *conn, cols []sql.Column) (prefix []byte) {
	to.Send(&pgproto3.CopyOutResponse{OverallFormat: byte(c.code()), ColumnFormatCodes: slices.Repeat([]uint16{c.code()}, len(cols))})
	if c.binary {
		return append([]byte(binarySignature), make([]byte, 8)...)
	}
	if c.header {
		names := make([][]byte, len(cols))
		for i, col := range cols {
			names[i] = append([]byte{}, col.Name...)
		}
		to.Send(&pgproto3.CopyData{Data: c.line(names)})
	}
	return nil
}
