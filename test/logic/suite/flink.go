package suite

import (
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/flink"
	"github.com/weirstream/weir/internal/flink/flinktest"
	"github.com/weirstream/weir/internal/syntax"
)

// Flink returns the judge that asks real Flink. Each case reads the table of "from", and must not fail.
func Flink(t testing.TB) Judge {
	return func(cases []*Case) (answers []Answer, _ error) {
		const perJob = 40
		process := flinktest.Start(t)
		for len(cases) > 0 {
			n, c := 1, cases[0]
			for n < min(len(cases), perJob) && c.Kind == Expr && cases[n].Kind == Expr && cases[n].From == c.From {
				n++
			}
			result, err := process.Run(flinkScript(cases[:n]))
			if err != nil {
				return nil, err
			}
			answers, cases = append(answers, flinkAnswers(t, cases[:n], result)...), cases[n:]
		}
		return answers, nil
	}
}

// flinkScript returns the job for one query, or for expressions. Its table lacks the column id.
func flinkScript(group []*Case) (s flink.Script) {
	table := group[0].From
	var columns, texts []string
	for _, f := range table.Schema.Fields[1:] {
		columns = append(columns, f.Name+" "+strings.ToUpper(strings.ReplaceAll(TypeName(f.Type), "stamp", "stamp(3)")))
	}
	for _, c := range group {
		texts = append(texts, c.Text)
	}
	query := strings.Join(texts, ", ")
	if group[0].Kind == Expr {
		query = "SELECT " + query + " FROM " + table.Name
	}
	create := fmt.Sprintf("CREATE TABLE %s (%s) WITH ('connector' = 'rows')", table.Name, strings.Join(columns, ", "))
	s.Statements = []string{create, query}
	for i := range table.Len {
		row := flink.Row{Table: table.Name}
		for _, v := range table.Columns[1:] {
			row.Values = append(row.Values, flinkValue(v, i))
		}
		s.Rows = append(s.Rows, row)
	}
	return s
}

// flinkValue returns a value in the form of flink.Row.
func flinkValue(v *column.Vector, i int) any {
	if v.Null(i) {
		return nil
	}
	switch v.Type.Kind {
	case column.KindDecimal, column.KindDate:
		return Cell(v, i)
	case column.KindTimestamp:
		return time.UnixMicro(v.Longs[i]).UTC().Format("2006-01-02 15:04:05.000")
	case column.KindMap:
		entries := map[string]any{}
		for k := int(v.Offsets[i]); k < int(v.Offsets[i+1]); k++ {
			entries[v.Children[0].StringAt(k)] = flinkValue(v.Children[1], k)
		}
		return entries
	default:
		return v.Value(i)
	}
}

func flinkAnswers(t testing.TB, group []*Case, r flink.Result) (answers []Answer) {
	if r.Error != "" {
		t.Fatalf("%s: Flink fails for one of %d cases: %s", group[0].where(), len(group), r.Error)
	}
	rows, err := r.Final()
	must(t, err)
	b := &column.Batch{Schema: new(column.Schema), Len: len(rows)}
	for k, c := range r.Columns {
		written, err := syntax.ParseType(strings.ReplaceAll(c.Type, " NOT NULL", ""), syntax.Flink)
		must(t, err)
		typ, err := dialect.Flink.Type(written)
		must(t, err)
		v := column.NewVector(typ)
		for _, row := range rows {
			appendFlinkValue(t, v, row[k])
		}
		b.Schema.Fields, b.Columns = append(b.Schema.Fields, column.Col(c.Name, typ)), append(b.Columns, v)
	}
	all := AnswerOf(b)
	if group[0].Kind != Expr {
		return []Answer{all}
	}
	for k := range group {
		answers = append(answers, all.column(k))
	}
	return answers
}

// appendFlinkValue appends a value of flink.Change. Flink's maps have no order, so their keys are sorted.
func appendFlinkValue(t testing.TB, v *column.Vector, value any) {
	switch x := value.(type) {
	case nil:
		v.AppendNull()
	case bool:
		v.AppendBool(x)
	case []any:
		for k, part := range x {
			appendFlinkValue(t, v.Children[k%len(v.Children)], part)
		}
		v.AppendElements()
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(x)) {
			appendFlinkValue(t, v.Children[0], key)
			appendFlinkValue(t, v.Children[1], x[key])
		}
		v.AppendElements()
	case string:
		if v.Type.Kind == column.KindBinary {
			data, err := hex.DecodeString(x)
			must(t, err)
			v.AppendBytes(data)
		} else if !v.AppendScalar(column.TextOf(x)) {
			t.Fatalf("Flink's value %s is not of the type %s", x, v.Type)
		}
	}
}
