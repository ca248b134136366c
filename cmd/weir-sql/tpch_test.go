package main_test

import (
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/tpch"
)

// The 22 queries over Delta tables that Weir wrote give the answers that come with them.
func TestAnswers(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	n := 0
	if err := tpch.Run(t.Context(), tpch.Options{}, func(tpch.Result) { n++ }); err != nil || n != 22 {
		t.Errorf("%d queries, %v", n, err)
	}
}

// An answer that differs in one cell is found.
func TestSame(t *testing.T) {
	t.Parallel()
	rows := [][]string{{"a", "1.00000000000001"}, {"b", "2"}}
	if err := tpch.Compare(rows, "x|y\na|1\nb|2\n", 0); err != nil {
		t.Error(err)
	}
	for _, wrong := range []string{"x|y\na|1\nb|3\n", "x|y\na|1\n", "x|y\na|1\nc|2\n", "x\na\nb\n"} {
		if tpch.Compare(rows, wrong, 0) == nil {
			t.Errorf("%q is taken for the same", wrong)
		}
	}
}
