package flowjob_test

import (
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/weirstream/weir/flow"
)

// Each mistake is named with its place and its cure: testdata/mistakes is the table.
func TestMistakes(t *testing.T) {
	datadriven.RunTest(t, "testdata/mistakes", func(_ *testing.T, d *datadriven.TestData) string {
		f, err := flow.Parse("f.yaml", []byte(d.Input))
		if err == nil {
			_, err = f.Cases()
		}
		if err == nil {
			_, err = f.Build(nil)
		}
		if err == nil {
			return "none"
		}
		return err.Error()
	})
}
