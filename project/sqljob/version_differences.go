package sqljob

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/streaming"
)

// This file finds the expressions of a file whose results depend on the version of the dialect spark. The two plans
// cannot tell that alone, because they also differ where the results are equal, or where version 1 was wrong.

// differingCalls says how the values of some functions differ. Their types are the same in both versions.
var differingCalls = map[string]string{
	"any_value":      "is the first value in version 2, and the smallest in version 1",
	"rollup":         "of no rows has no row in version 2, and a grand total in version 1",
	"cube":           "of no rows has no row in version 2, and a grand total in version 1",
	"regexp_substr":  "is null for an empty match in version 2, and empty in version 1",
	"schema_of_json": "infers decimals and omits empty objects in version 2, but not in version 1",
}

// A parsedFile finds the text of expressions, of which plans have only positions and column names.
type parsedFile struct {
	text       string
	statements []syntax.Statement
}

func parseFile(sql string) parsedFile {
	return parsedFile{sql, syntax.ParsePipeline(sql, nil).Statements}
}

func (f parsedFile) walk(visit func(syntax.Node)) {
	for _, s := range f.statements {
		syntax.Walk(s, func(n syntax.Node) bool {
			visit(n)
			return true
		})
	}
}

// quote returns a node as it is written, on one line.
func (f parsedFile) quote(n syntax.Node) string {
	const longest = 100
	at := n.Pos()
	text := []rune(strings.Join(strings.Fields(f.text[at.From:at.To]), " "))
	if len(text) > longest {
		return string(text[:longest]) + "…"
	}
	return string(text)
}

// arithmeticAt returns the longest arithmetic that begins at a position.
func (f parsedFile) arithmeticAt(pos int) string {
	text := ""
	f.walk(func(n syntax.Node) {
		op, ok := n.(*syntax.Binary)
		if ok && text == "" && op.From == pos && slices.Contains([]string{"+", "-", "*"}, op.Op) {
			text = f.quote(op)
		}
	})
	if text == "" { // it is in a function, or has a parameter of a pipeline
		return "the arithmetic on a rank"
	}
	return text
}

// definitionOf returns the last expression before a position that is given a column's name, or nil.
func (f parsedFile) definitionOf(name string, before int) (found syntax.Expr) {
	f.walk(func(n syntax.Node) {
		item, ok := n.(*syntax.SelectItem)
		if !ok || item.From >= before || !strings.EqualFold(item.Alias.Name, name) {
			return
		}
		found = item.X
	})
	return found
}

// differences has a sentence for each position at which the versions differ.
type differences map[int]string

// differencesOf compares a file in version 1 and in version 2.
func differencesOf(f parsedFile, old, next *streaming.Job, ranks rankArithmetic) differences {
	d := differences{}
	for i, v := range next.Views {
		if v.Query != nil {
			d.addColumns(f, v.Name, v.Syntax.Span, old.Views[i].Query.Schema, v.Query.Schema)
		}
	}
	for i, insert := range next.Inserts {
		at := syntax.Span{From: insert.Node.Pos, To: len(f.text)}
		d.addColumns(f, insert.Table, at, old.Inserts[i].Query.Schema, insert.Query.Schema)
	}
	for pos := range ranks {
		d[pos] = f.arithmeticAt(pos) + " is an INT in version 2, which overflows beyond 2147483647, " +
			"and a BIGINT in version 1"
	}
	f.walk(func(n syntax.Node) {
		switch n := n.(type) {
		case *syntax.Call:
			how := differingCalls[strings.ToLower(n.Name.String())]
			if how != "" {
				d[n.From] = f.quote(n) + " " + how
			}
		case *syntax.Is:
			if _, ok := n.X.(*syntax.VariantPath); ok && n.What == "NULL" {
				d[n.From] = f.quote(n) + " takes JSON's null in a variant as a value in version 2, but not in version 1"
			}
		}
	})
	return d
}

// addColumns adds the columns of an output that have other types or names.
func (d differences) addColumns(f parsedFile, table string, statement syntax.Span, old, next *column.Schema) {
	for i := range min(len(old.Fields), len(next.Fields)) {
		was, is := old.Fields[i], next.Fields[i]
		pos, subject := statement.From, "the column "+is.Name
		if table != "" {
			subject += " of " + table
		}
		x := f.definitionOf(is.Name, statement.To)
		if x != nil {
			pos, subject = x.Pos().From, f.quote(x)
		}
		switch wasType, isType := dialect.TypeName(was.Type), dialect.TypeName(is.Type); {
		case was.Name != is.Name:
			d[pos] = fmt.Sprintf("%s has the name %s in version 1", subject, was.Name)
		case wasType != isType:
			d[pos] = fmt.Sprintf("%s has the type %s in version 2, and %s in version 1", subject, isType, wasType)
		}
	}
}

// warn gives a job, which has some version, a warning for each difference.
func (d differences) warn(j *streaming.Job, sql string, has streaming.Version) {
	for _, pos := range slices.Sorted(maps.Keys(d)) {
		warnAt(j, sql, pos, "%s. The job has version %d of the dialect spark: SET '%s' to '1' or '2' to choose",
			d[pos], has, streaming.VersionSetting)
	}
}

func warnAt(j *streaming.Job, sql string, pos int, format string, args ...any) {
	e := syntax.Error{Code: streaming.Ignored, Pos: pos, Message: fmt.Sprintf(format, args...)}
	j.Warnings = append(j.Warnings, e.In(sql))
}
