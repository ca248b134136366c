package nexmark

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/rel/lower"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

// answerOf runs a job over 30 seconds of events, with a restore halfway.
func answerOf(t *testing.T, build func(*stream.Graph) error) []any {
	h := streamtest.New(t, build, map[string]string{"events": "6000", "density": "200", "answer": t.TempDir()}, streamtest.Parallelism(2))
	h.Generate("nexmark", 3000)
	h.Checkpoint()
	h.Restart()
	h.Drain()
	return streamtest.Values(h, "answer")
}

// planLines returns the rows that remain of a plan's answer, with times as microseconds.
func planLines(rows []any) []string {
	var lines []string
	for _, row := range rows {
		r := row.(lower.Row)
		var values []string
		for i := range r.Batch.Columns {
			if v := r.Value(i); v.Kind == column.TimeScalar {
				values = append(values, fmt.Sprint(v.Int))
			} else {
				values = append(values, v.Text())
			}
		}
		if line := strings.Join(values, " "); r.Gone() {
			i := slices.Index(lines, line)
			lines = slices.Delete(lines, i, i+1)
		} else {
			lines = append(lines, line)
		}
	}
	return slices.Sorted(slices.Values(lines))
}

// jobLines returns the same of a Go job, whose q4 emits each new average of a category.
func jobLines(rows []any) []string {
	lines := map[int64]string{}
	for i, row := range rows {
		key := int64(i)
		if r, ok := row.(Q4Row); ok {
			key = r.Category
		}
		lines[key] = strings.NewReplacer("{", "", "}", "").Replace(fmt.Sprint(row))
	}
	return slices.Sorted(maps.Values(lines))
}

func TestPlansAnswerAsTheGoJobsDo(t *testing.T) {
	for _, name := range RelQueries() {
		job, err := QueryNamed(name)
		if err != nil {
			t.Fatal(err)
		}
		plan, err := RelQuery(name)
		if err != nil {
			t.Fatal(err)
		}
		got, want := planLines(answerOf(t, plan)), jobLines(answerOf(t, job.Build))
		if len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("%s has %d rows, want %d:\n got %.500s\nwant %.500s", name, len(got), len(want), fmt.Sprint(got), fmt.Sprint(want))
		}
	}
}
