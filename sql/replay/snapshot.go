package replay

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/spi"
)

// A logReader is the driver of a database.
type logReader interface {
	// LogEnd returns a function that reports whether a position is past all that the database has committed by now.
	LogEnd(ctx context.Context, env spi.Env) (func([]dataflow.SplitState) bool, error)
}

// Captures reports whether a scan reads the log of a database.
func Captures(scan *plan.Node) bool {
	op := scan.Op.(plan.Scan)
	return (op.Source.Name == "postgres" || op.Source.Name == "mysql") && (op.Changes || op.Retracts || op.Events)
}

// checkSnapshot returns why the rows of such a scan need not be those that its table has.
func checkSnapshot(op plan.Scan) error {
	options := op.Source.Options
	switch {
	case op.Events:
		return errors.New("the job reads the history of its changes, which a snapshot lacks")
	case slices.Contains(options["start"], "now"), slices.Contains(options["until_end"], "true"):
		return errors.New("the job does not read both its first rows and their changes")
	}
	for _, f := range op.Columns.Fields {
		if options[spec.MetadataOption+"."+f.Name] != nil {
			return fmt.Errorf("a snapshot has other values in the metadata column %s", f.Name)
		}
	}
	return nil
}
