package from

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// NiFi writes attributes into the text of a query. A flow binds them as parameters, which works only for whole values.

// hole stands in a statement for a value that differs between FlowFiles.
const hole = "\x00"

var (
	// sqlValue matches strings, quoted names, placeholders, comments, and holes with the comparison before them.
	sqlValue     = regexp.MustCompile(`(?i)(?:\b(?:date|time|timestamp|timestamptz|interval|as)\s*|\w)?'(?:[^']|'')*'|"[^"]*"|` + "`[^`]*`" + `|--[^\n]*|(?s:/\*.*?\*/)|\?|[-#<>=!]*\s*\x00[\w.\x00]*`)
	comparedHole = regexp.MustCompile(`^([<>!]?=|<>?|>)\s*\x00$`)

	// These are constants of java.sql.Types: those of numbers, and those of numbers and text.
	numericJDBCTypes = strings.Fields("-6 -5 2 3 4 5 6 7 8")
	plainJDBCTypes   = slices.Concat(numericJDBCTypes, strings.Fields("-16 -15 -9 -1 1 12"))
)

// A binder turns the values in a statement into parameters.
type binder struct {
	p         *processor
	w         *way
	property  string
	numbered  bool     // placeholders are $1, $2
	values    []string // the expressions of the holes that are left
	arguments int      // the placeholders of NiFi so far
	columns   []string
}

// queryPerRow translates ExecuteSQL and ExecuteSQLRecord in the middle of a flow.
func (n *nifi) queryPerRow(p *processor, w *way) {
	kind, connection := n.database(p, poolProperty)
	if kind == "" {
		return
	}
	w.needSingle(p)
	b := binder{p: p, w: w, property: p.has(queryProperties...), numbered: kind == "postgres"}
	var text strings.Builder
	for _, part := range n.template(p, b.property, p.text("", b.property), w) {
		piece, fixed := fixedText(part.value)
		if !fixed {
			piece, b.values = hole, append(b.values, part.value)
		}
		text.WriteString(piece)
	}
	statement := strings.TrimSpace(text.String())
	if !selectStatement.MatchString(statement) || strings.Contains(statement, `\`) || strings.Count(statement, hole) != len(b.values) {
		p.fault(b.property, "want one SELECT without backslashes in this property: run other statements from a DAG")
		return
	}
	options := "database: " + kind + connection + ", sql: " + quoted(sqlValue.ReplaceAllStringFunc(statement, b.replace))
	if b.columns != nil {
		options += ", parameters: " + quotedList(b.columns)
	}
	result := w.newColumn("rows")
	step := fmt.Sprintf("{name: %s, query: {%s, into: %s}}", w.unique(p.label(), "-"), options, result)
	w.steps = append(w.steps, &flowStep{text: step, once: p})
	w.reshape(p, "each: "+quoted("$."+result+"[*]"))
	w.keeps, w.array, w.files = true, false, false
	n.queryResult(p, w)
}

// replace returns what stands in the flow's statement for a match of sqlValue.
func (b *binder) replace(token string) string {
	holes := strings.Count(token, hole)
	values := b.values[:holes]
	b.values = b.values[holes:]
	switch {
	case token == "?":
		return b.argument()
	case holes == 0:
		return token
	case token[0] == '\'':
		var parts []string
		for i, text := range strings.Split(token[1:len(token)-1], hole) {
			if text != "" {
				parts = append(parts, sqlText(strings.ReplaceAll(text, "''", "'")))
			}
			if i < holes {
				parts = append(parts, values[i])
			}
		}
		return b.bind(concatText(parts...))
	case comparedHole.MatchString(token):
		b.p.n.note(b.p.spotOf(b.property), "%s: an attribute outside quotes must be a number, or the record is a bad record", b.p.name)
		return comparedHole.FindStringSubmatch(token)[1] + " " + b.bind(b.number(concatText(values...)))
	}
	b.p.fault(b.property, "a flow binds attributes as values: use them only within a plain string, or as a number after a comparison")
	return ""
}

// number returns a column with a text, and rejects the rows in which that is not a number. MySQL would take it for 0.
func (b *binder) number(value string) string {
	name := b.w.store("parameter", value)
	b.w.add("where: " + quoted("assert_true(regexp_like("+name+", "+sqlText(`^\s*-?\d+([.]\d+)?\s*$`)+"), 'a parameter of the query is not a number') is null"))
	return name
}

// argument binds the attribute for the next placeholder of NiFi.
func (b *binder) argument() string {
	b.arguments++
	prefix := fmt.Sprint("sql.args.", b.arguments)
	kind, _ := fixedText(b.w.attributes[prefix+".type"])
	value, err := b.w.attribute(prefix + ".value")
	if err != nil || !slices.Contains(plainJDBCTypes, kind) {
		b.p.fault(b.property, "set %[1]s.value, and %[1]s.type to a fixed type of text or numbers", prefix)
		return ""
	}
	if slices.Contains(numericJDBCTypes, kind) {
		value = b.number(value)
	}
	return b.bind(value)
}

func (b *binder) bind(value string) string {
	b.columns = append(b.columns, b.w.store("parameter", value))
	if b.numbered {
		return fmt.Sprint("$", len(b.columns))
	}
	return "?"
}
