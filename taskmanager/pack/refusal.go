package pack

import (
	"encoding/json"
	"errors"
	"maps"
	"os"
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// This file carries typed errors across a process boundary. When a job's process cannot build its graph, the error's
// text arrives on standard error. Callers also need to know which job parameters were unknown, so the process writes
// those to its answer file, and the parent rebuilds an error that errors.Is recognizes.

// A refusedBuild is the error of a job's process that could not build its graph. Its exported field is the content of
// the answer file.
type refusedBuild struct {
	text    error
	Unknown []dataflow.UnknownParameterError `json:"unknown_parameters"`
}

func (r *refusedBuild) Error() string { return r.text.Error() }

func (r *refusedBuild) Unwrap() []error {
	all := []error{r.text}
	for _, unknown := range r.Unknown {
		all = append(all, unknown)
	}
	return all
}

// writeRefusal runs in the job's process, and writes the parameters that err reports as unknown to the answer file.
func writeRefusal(answer string, err error, params map[string]string) error {
	var r refusedBuild
	for _, name := range slices.Sorted(maps.Keys(params)) {
		unknown := dataflow.UnknownParameterError(name)
		if errors.Is(err, unknown) {
			r.Unknown = append(r.Unknown, unknown)
		}
	}
	b, err := json.Marshal(&r)
	if err != nil {
		return err
	}
	return os.WriteFile(answer, b, 0o644)
}

// readRefusal adds what writeRefusal wrote to the error of the job's process.
func readRefusal(answer string, text error) error {
	r := &refusedBuild{text: text}
	if b, err := os.ReadFile(answer); err != nil || json.Unmarshal(b, r) != nil {
		return text
	}
	return r
}
