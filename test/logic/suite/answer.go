package suite

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// A Column describes a column of an answer.
type Column struct {
	Name    string // empty if it is not compared
	Type    string // in Spark's spelling, or AnyType
	NotNull bool
}

// AnyType is the type of a column whose type is not compared.
const AnyType = "any"

// The phases in which a case can fail.
const (
	Analysis  = "analysis"
	Execution = "row"
	Streaming = "streaming" // a valid query is refused because it cannot run on streams
	Crash     = "crash"     // a panic or a broken invariant, which is never right
)

// An Answer is what a judge or a place makes of a query, or of expressions over one table.
type Answer struct {
	Columns []Column
	// Rows has the results of Cell. A row for which an expression fails has one cell, which starts with "!".
	Rows         [][]string
	Phase, Error string

	HasNullability bool // Column.NotNull is known
	ExactNames     bool // names count even if they are not identifiers
	Warned         bool // that Spark refuses the query, or reads it differently
	Unordered      bool // the order of the rows means nothing
	Displayed      bool // variants and intervals are strings, and void is boolean, as the clients of a session see them
}

// Failure returns the answer for an error.
func Failure(phase string, err error) Answer {
	return Answer{Phase: phase, Error: strings.Join(strings.Fields(err.Error()), " ")}
}

// AnswerOf returns the answer that has the rows of a batch.
func AnswerOf(b *column.Batch) (a Answer) {
	for _, f := range b.Schema.Fields {
		a.Columns = append(a.Columns, Column{f.Name, TypeName(f.Type), !f.Nullable})
	}
	for i := range b.Len {
		a.Rows = append(a.Rows, Cells(b.Columns, i))
	}
	return a
}

func rowFails(row []string) bool { return len(row) == 1 && strings.HasPrefix(row[0], "!") }

func (a Answer) hasError() bool { return a.Error != "" || slices.ContainsFunc(a.Rows, rowFails) }

// column returns the answer of one of several expressions, none of which fails.
func (a Answer) column(k int) Answer {
	a.Columns, a.Rows = a.Columns[k:k+1], slices.Clone(a.Rows)
	for i, row := range a.Rows {
		a.Rows[i] = row[k : k+1]
	}
	return a
}

const notNull = " not null"

// lines formats an answer as a file has it.
func (a Answer) lines(kind Kind) []string {
	if a.Error != "" {
		return []string{fmt.Sprintf("!%s %s", a.Phase, a.Error)}
	}
	var header []string
	for _, c := range a.Columns {
		text := c.Type
		if c.NotNull {
			text += notNull
		}
		switch {
		case kind == Expr:
		case IsPlainName(c.Name):
			text = c.Name + " " + text
		default:
			text = quote(c.Name) + " " + text
		}
		header = append(header, text)
	}
	lines := []string{cmp.Or(strings.Join(header, separator), AnyType)} // Failed rows may hide the type.
	for _, row := range a.Rows {
		lines = append(lines, strings.Join(row, separator))
	}
	switch kind {
	case Expr:
		return []string{strings.Join(lines, separator)}
	case Query:
		slices.Sort(lines[1:])
	case Schema:
		return lines[:1]
	}
	return lines
}

func parseAnswer(kind Kind, lines []string) (a Answer, err error) {
	if lines == nil {
		return a, nil
	}
	failure, fails := strings.CutPrefix(lines[0], "!")
	switch {
	case len(lines) > 1 && (fails || kind == Expr):
		return a, errors.New("this answer must have one line")
	case fails:
		a.Phase, a.Error, _ = strings.Cut(failure, " ")
		if a.Error == "" || a.Phase != Analysis && a.Phase != Execution {
			return a, errors.New("write an error as !analysis CONDITION or !row CONDITION")
		}
		return a, nil
	case kind == Expr:
		lines = strings.Split(`"" `+lines[0], separator)
	}
	for text := range strings.SplitSeq(lines[0], separator) {
		var c Column
		text, c.NotNull = strings.CutSuffix(text, notNull)
		c.Name, c.Type, _ = strings.Cut(text, " ")
		if quoted, err := strconv.QuotedPrefix(text); err == nil {
			c.Name, _ = strconv.Unquote(quoted) // QuotedPrefix has checked it.
			c.Type = strings.TrimSpace(text[len(quoted):])
		}
		a.Columns = append(a.Columns, c)
	}
	for _, line := range lines[1:] {
		row := strings.Split(line, separator)
		if len(row) != len(a.Columns) {
			return a, fmt.Errorf("the row %s needs %d values", line, len(a.Columns))
		}
		a.Rows = append(a.Rows, row)
	}
	return a, nil
}
