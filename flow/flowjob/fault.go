package flowjob

import (
	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/internal/yamlfile"
)

// A Fault is one mistake in a file.
type Fault = yamlfile.Fault

// Faults are all mistakes of a file, by line.
type Faults = yamlfile.Faults

// faults gathers mistakes while a file is read.
type faults struct{ yamlfile.Reader }

func faultsOf(file string) faults { return faults{yamlfile.Reader{File: file}} }

func (f *faults) at(n *yaml.Node, format string, args ...any) { f.Within(n, 0, format, args...) }

func (f *faults) within(n *yaml.Node, offset int, format string, args ...any) {
	f.Within(n, offset, format, args...)
}
