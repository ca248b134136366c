package pack

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// The refusal of a parameter arrives from a job's process as an error value. Its wording counts only if the job was
// built with a released version.
func TestUnknownParameterOfAnotherProcess(t *testing.T) {
	answer := filepath.Join(t.TempDir(), "answer")
	build := func(params map[string]string) (spi.Job, error) {
		return stream.Build(params, func(g *stream.Graph) error {
			stream.Param(g, "known", "")
			return nil
		})
	}
	if err := InspectJob(build, answer, `{"known":"a","gone":"b"}`); err == nil {
		t.Fatal("the job accepts a parameter that it does not read")
	}
	for _, tt := range []struct{ name, script string }{
		{"reworded", `cp "$0" "$2"; echo 'weir: in other words' >&2`},
		{"misleading", `cp "$0" "$2"; echo 'weir: no parameter "known"' >&2`},
	} {
		command := []string{"sh", "-c", tt.script + "; exit 1", answer}
		_, err := DescribeApart(t.Context(), command, map[string]string{"known": "a", "gone": "b"})
		gone, known := dataflow.UnknownParameterError("gone"), dataflow.UnknownParameterError("known")
		if !errors.Is(err, gone) || errors.Is(err, known) {
			t.Errorf("%s: %#v must refuse exactly the parameter gone", tt.name, err)
		}
	}
}
