package pack

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
)

// This file carries typed errors across a process boundary. When a job's process cannot build its graph, the error's
// text arrives on standard error. Callers also need to know which job parameters were unknown, so the process writes
// those to its answer file, and the parent rebuilds an error that errors.Is recognizes.
//
// Jobs that were built with a released version write no such file. Only for them is the text parsed.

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
func readRefusal(answer string, text error, params map[string]string) error {
	r := &refusedBuild{text: text}
	if b, err := os.ReadFile(answer); err != nil || json.Unmarshal(b, r) != nil {
		r.Unknown = releasedUnknownParameters(text, params)
	}
	return r
}

// releasedUnknownParameters reads the refusal of a job that was built with a released version, which leaves the answer
// file empty. The sentence is that of programs that already exist, so it must not follow today's wording.
func releasedUnknownParameters(text error, params map[string]string) (unknown []dataflow.UnknownParameterError) {
	for name := range params {
		if strings.Contains(text.Error(), fmt.Sprintf("no parameter %q", name)) {
			unknown = append(unknown, dataflow.UnknownParameterError(name))
		}
	}
	return unknown
}
