package jobfile

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/flow/flowjob"
)

// Faults returns the errors of compiling a file as the REST API reports them, by line. Some of errs may be nil.
func Faults(file string, errs ...error) (all []api.Fault) {
	for _, err := range errs {
		located, ok := errors.AsType[flowjob.Faults](err)
		if !ok && err != nil {
			all = append(all, api.Fault{Message: err.Error()})
		}
		for _, f := range located {
			if f.File == file {
				all = append(all, api.Fault{Line: f.Line, Column: f.Column, Message: f.Text})
			} else {
				all = append(all, api.Fault{Message: f.Error()})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b api.Fault) int { return a.Line - b.Line })
	return all
}
