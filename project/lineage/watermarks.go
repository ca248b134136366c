package lineage

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/spi"
)

// Watermarks finds the SQL jobs that declare a watermark on a table, and cannot follow that of the SQL job which writes
// it. The zero value has no jobs.
type Watermarks struct {
	readers, writers []tableUse
}

// A tableUse is a source or a sink of a table.
type tableUse struct {
	table api.Dataset
	file  string
	node  *plan.Node
	build func() (spi.Job, error)
}

// Add includes the SQL job in a file.
func (w *Watermarks) Add(file string, d jobfile.Definition, params map[string]string) error {
	p, err := d.Plan(params)
	if err != nil {
		return err
	}
	datasets, err := OfEndpoints(p, d.Connectors())
	build := func() (spi.Job, error) { return d.Build(params) }
	for _, n := range p.Nodes {
		for _, table := range datasets[dataflow.OperatorID(n.Name)] {
			switch scan, reads := n.Op.(plan.Scan); {
			case table.Kind != api.TableDataset:
			case len(n.Inputs) > 0:
				w.writers = append(w.writers, tableUse{table, file, n, build})
			case reads && scan.Time != nil && n.Mode == plan.Append:
				w.readers = append(w.readers, tableUse{table, file, n, build})
			}
		}
	}
	return err
}

// Warnings returns one for each such reader and writer, with the cure.
func (w *Watermarks) Warnings() (all []error) {
	for _, reader := range w.readers {
		column, _ := reader.node.Op.(plan.Scan).Time.Column()
		for _, writer := range w.writers {
			if writer.table != reader.table {
				continue
			}
			if why := writer.whyUnbounded(column); why != "" {
				all = append(all, fmt.Errorf("%s: rows of %s can be late when %s catches up or one of its partitions lags, "+
					"because %s", reader.file, reader.table.Name, writer.file, why))
			}
		}
	}
	return slices.CompactFunc(all, func(a, b error) bool { return a.Error() == b.Error() })
}

// whyUnbounded returns why a sink records no watermark for a column and what to do, or "" if it records one.
func (u tableUse) whyUnbounded(column string) string {
	lags := u.node.Inputs[0].Lags()
	switch _, bounded := lags[column]; {
	case column == "":
		return "their event time is computed after the table: compute it in that job, and declare a WATERMARK there too"
	case len(lags) == 0:
		return "that job has no watermark for " + column + ": declare a WATERMARK on it there too"
	case !bounded:
		return fmt.Sprintf("that job has a watermark only for %s: use that as the event time, or declare a WATERMARK "+
			"on %s there too", strings.Join(slices.Sorted(maps.Keys(lags)), " or "), column)
	case u.buffersRows():
		return "its sink buffers rows and so records no watermark: write a materialized view, " +
			"or remove commit_interval and the sink's retries"
	}
	return ""
}

func (u tableUse) buffersRows() bool {
	if _, isView := u.node.Op.(plan.Materialize); isView {
		return false
	}
	job, err := u.build()
	if err != nil { // the check of its file reports that
		return false
	}
	times, err := spec.TimesOf(spi.Env{Hooks: job.Hooks(dataflow.OperatorID(u.node.Name))})
	return err == nil && times == nil
}
