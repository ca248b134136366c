package migrate

import (
	"regexp"
	"strconv"

	"github.com/weirstream/weir/dataflow"
)

// Up to 0.5.0, a table of exported state named its checkpoint only in its description.
var exportDescription = regexp.MustCompile(`^The state of operator ".*" at \S+ (\d+) of pipeline (.+)$`)

// ExportedCheckpoint returns the checkpoint that the description of a table of state names. The epoch is 0 if it
// names none.
func ExportedCheckpoint(description string) (dataflow.Pipeline, dataflow.Epoch) {
	m := exportDescription.FindStringSubmatch(description)
	if m == nil {
		return "", 0
	}
	epoch, _ := strconv.ParseUint(m[1], 10, 64) // a number that is out of range is that of no kept checkpoint
	return dataflow.Pipeline(m[2]), dataflow.Epoch(epoch)
}
