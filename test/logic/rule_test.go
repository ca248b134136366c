package logic

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/test/logic/suite"
)

var (
	word      = regexp.MustCompile(`\w+`)
	fieldName = regexp.MustCompile(`(\w+):`)
)

// generateColumns makes each expression a generated column of its expected type, appends rows, and reads them back.
func generateColumns(t *testing.T, group []*suite.Case) suite.Answer {
	ctx, c := t.Context(), group[0]
	words := word.FindAllString("id "+selectList(group), -1)
	unread := func(f column.Field) bool { return !column.ContainsFold(words, f.Name) }
	input := column.NewSchema(slices.DeleteFunc(slices.Clone(c.From.Schema.Fields), unread)...)
	var generated []column.Field
	var names []string
	for k, c := range group {
		generated, names = append(generated, generatedField(t, resultName(k), c)), append(names, resultName(k))
	}
	options := deltalake.CreateOptions{Schema: column.NewSchema(slices.Concat(input.Fields, generated)...)}
	return suite.ByRow(c, func(ids []int32) suite.Answer {
		table, err := deltalake.Create(ctx, deltalake.NewMemoryStore(nil), options)
		if err != nil {
			return suite.Failure(suite.Analysis, err)
		}
		_, err = table.Append(ctx, deltalake.Batches(c.From.Pick(ids).Project(input)), deltalake.WriteOptions{})
		if err != nil {
			return suite.Failure(suite.Execution, err)
		}
		all := column.NewBatch(column.NewSchema(generated...))
		for b, err := range table.Latest().Scan(ctx, deltalake.ScanOptions{Columns: names}) {
			must(t, err)
			all.Gather(b, column.AllRows(b.Len))
		}
		return suite.AnswerOf(all)
	})
}

func generatedField(t *testing.T, name string, c *suite.Case) column.Field {
	f := column.Col(name, column.Of(column.KindString))
	if c.Want.Error == "" {
		written, err := syntax.ParseType(fieldName.ReplaceAllString(c.Want.Columns[0].Type, "`$1`:"), syntax.Spark)
		must(t, err)
		f.Type, err = expr.TypeOf(written)
		must(t, err)
	}
	text, err := json.Marshal(c.Text)
	must(t, err)
	f.Metadata = map[string]json.RawMessage{"delta.generationExpression": text}
	return f
}

// Generated columns and constraints mean the same in every mode and zone, although the session's own queries do not.
func TestRulesIgnoreTheSession(t *testing.T) {
	t.Parallel()
	b := &batch{t: t, lake: t.TempDir()}
	defer b.close()
	localHours := map[string]int{"UTC": 2, "America/New_York": 21, "Australia/Lord_Howe": 13}
	for i, s := range suite.AllSettings() {
		run := func(text string) suite.Answer { return b.run(s, strings.ReplaceAll(text, "$T", fmt.Sprint("t", i))) }
		got := run(`CREATE TABLE $T (ts timestamp, n int, d date GENERATED ALWAYS AS (cast(ts as date)),
				h int GENERATED ALWAYS AS (hour(ts)), twice int GENERATED ALWAYS AS (n * 2));
			ALTER TABLE $T ADD CONSTRAINT at_night CHECK (hour(ts) < 6);
			INSERT INTO $T (ts, n) VALUES (timestamp '2026-01-02 02:00:00Z', 4);
			SELECT d, h, twice, hour(ts) FROM $T`)
		if want := fmt.Sprintf("[[2026-01-02 2 8 %d]]", localHours[s.Zone]); fmt.Sprint(got.Rows) != want {
			t.Errorf("%v: got %v %s, want %s", s, got.Rows, got.Error, want)
		}
		for row, rule := range map[string]string{
			"'2026-01-02 07:00:00Z', 4":          "at_night", // It is night in New York.
			"'2026-01-02 02:00:00Z', 2000000000": "twice",    // The product would wrap around without ANSI mode.
		} {
			if got := run("INSERT INTO $T (ts, n) VALUES (timestamp " + row + ")"); !strings.Contains(got.Error, rule) {
				t.Errorf("%v: the row %s gets the error %q, want one about %s", s, row, got.Error, rule)
			}
		}
	}
}
