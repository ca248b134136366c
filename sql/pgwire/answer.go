package pgwire

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
)

// An answer sends the result of one statement, or a part of it. It implements sql.Incremental.
type answer struct {
	c       *conn
	of      *statement
	formats []int16
	copy    *copyFormat // nil: the rows are DataRows

	cols   []sql.Column // nil: there is no result, or none that the client expects
	rows   int64
	prefix []byte // of the next CopyData
}

// flushBytes is how much of a result is buffered.
const flushBytes = 64 << 10

// plainName matches the name of a table's column, as opposed to the text of an expression.
var plainName = regexp.MustCompile(`^[\pL_][\pL\pN_ ]*$`)

// errChanged has a text that drivers know: they then prepare the statement again.
var errChanged = faultf("0A000", "cached plan must not change result type")

func (a *answer) Columns(cols []sql.Column) error {
	switch st := a.of; {
	case a.copy != nil:
		a.prefix = a.copy.begin(a.c, cols)
	case st.simple:
		a.c.describeColumns(cols, nil)
	case !st.hasResult(): // DuckDB answers some commands with a count
		return nil
	case st.cols == nil:
		st.cols = cols
	case !slices.EqualFunc(st.cols, cols, st.stillFits):
		return errChanged
	}
	a.cols = cols
	return nil
}

// stillFits reports whether a column is the one that the client was told of. The value of a parameter can change a
// type, as NULL does, so then each value is checked instead.
func (st *statement) stillFits(told, now sql.Column) bool {
	if told == now {
		return true
	}
	return (told.Name == now.Name || !plainName.MatchString(now.Name)) && (oidOf(told.Type) == oidOf(now.Type) || len(st.types) > 0)
}

// encode returns a value of the i-th column in the type that the client was told.
func (a *answer) encode(i int, v any) ([]byte, error) {
	m, col, format := a.c.types, a.cols[i], formatOf(a.formats, i)
	if v == nil || a.of.cols == nil || a.of.cols[i].Type == col.Type || oidOf(a.of.cols[i].Type) == oidOf(col.Type) {
		return encode(m, a.c.settings.sql.TimeZone(), col, format, v)
	}
	text, err := encode(m, a.c.settings.sql.TimeZone(), col, pgtype.TextFormatCode, v)
	if err != nil {
		return nil, err
	}
	told, _ := m.TypeForOID(oidOf(a.of.cols[i].Type))
	if v, err = told.Codec.DecodeValue(m, told.OID, pgtype.TextFormatCode, text); err != nil {
		return nil, errChanged
	}
	return m.Encode(told.OID, format, v, []byte{})
}

func (a *answer) Row(values []any) (err error) {
	if a.cols == nil {
		return nil
	}
	message := &a.c.dataRow
	row := slices.Grow(message.Values[:0], len(values))[:len(values)]
	message.Values = row
	defer clear(row) // an idle connection must not keep large values
	for i, v := range values {
		if row[i], err = a.encode(i, v); err != nil {
			return err
		}
		a.c.pending += len(row[i]) + 4
	}
	if a.copy != nil {
		a.copyData(a.copy.line(row))
	} else {
		a.c.Send(message)
	}
	a.rows++
	if a.c.pending < flushBytes {
		return nil
	}
	return a.c.Flush()
}

func (a *answer) copyData(data []byte) {
	a.c.Send(&pgproto3.CopyData{Data: append(a.prefix, data...)})
	a.prefix = nil
}

func (a *answer) Incremental() {}

func (a *answer) End() error { return nil }

// Done may be called several times for one statement.
func (a *answer) Done(text string, rows int64) error {
	a.rows += rows
	a.c.Send(&pgproto3.NoticeResponse{Severity: "INFO", SeverityUnlocalized: "INFO", Code: "00000", Message: text})
	return nil
}

// page sends the next rows of a cursor.
func (a *answer) page(ctx context.Context, rows *sql.Cursor, limit int64) error {
	if err := a.Columns(rows.Cols); err != nil {
		return err
	}
	return rows.Fetch(ctx, limit, a.Row)
}

// finish ends the answer to one Execute of a portal.
func (a *answer) finish(p *portal, command string) {
	if p.rows != nil && p.rows.More() {
		a.c.Send(&pgproto3.PortalSuspended{})
		return
	}
	if a.copy != nil {
		if a.copy.binary {
			a.copyData([]byte{0xff, 0xff})
		}
		a.c.Send(&pgproto3.CopyDone{})
	}
	switch {
	case command == "INSERT":
		command = fmt.Sprint("INSERT 0 ", a.rows)
	case slices.Contains([]string{"UPDATE", "DELETE", "MERGE", "COPY", "FETCH", "MOVE"}, command):
		command = fmt.Sprint(command, " ", a.rows)
	case a.cols != nil:
		command = "SELECT " + strconv.FormatInt(a.rows, 10)
	case slices.Contains([]string{"CREATE", "ALTER", "DROP", "TRUNCATE"}, command):
		command += " " + objectOf(a.of.text)
	case command == "DECLARE" && !aboutVariable(a.of.text), command == "CLOSE":
		command += " CURSOR"
	}
	a.c.Send(&pgproto3.CommandComplete{CommandTag: []byte(command)})
}

// objectOf returns the kind of object that a statement creates, alters or drops.
func objectOf(text string) string {
	kinds := []string{"TABLE", "VIEW", "SCHEMA", "DATABASE", "FUNCTION", "MACRO", "INDEX"}
	for t := range syntax.Tokens(text, syntax.DuckDB) {
		if t.Is("truncate") { // a name may follow
			break
		}
		if i := slices.IndexFunc(kinds, t.Is); i >= 0 {
			return kinds[i]
		}
	}
	return kinds[0]
}

func (c *conn) describeColumns(cols []sql.Column, formats []int16) {
	if len(cols) == 0 {
		c.Send(&pgproto3.NoData{})
		return
	}
	row := &c.description
	row.Fields = slices.Grow(row.Fields[:0], len(cols))[:len(cols)]
	for i, col := range cols {
		oid := oidOf(col.Type)
		row.Fields[i] = pgproto3.FieldDescription{
			Name: append(row.Fields[i].Name[:0], col.Name...), Format: formatOf(formats, i),
			DataTypeOID: oid, DataTypeSize: sizeOf(oid), TypeModifier: modifierOf(col.Type),
		}
	}
	c.Send(row)
}

// formatOf returns the format of the i-th value: without codes it is text, and a single code is for all values.
func formatOf(codes []int16, i int) int16 {
	switch {
	case len(codes) == 1:
		return codes[0]
	case i < len(codes):
		return codes[i]
	}
	return pgtype.TextFormatCode
}
