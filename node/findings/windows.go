package findings

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/tally"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/steps"
	"github.com/weirstream/weir/project/health"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/sql/exec/calc"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/stream/spi"
)

// This file attributes the counts of a job's operators to datasets. What is counted while records are read and decoded
// belongs to the input, and all else to the nearest output:
//
//	orders -> orders fields -> filter -> silver.orders expects paid -> silver.orders
//	'---- topic:orders ----'   '------------------- silver.orders -----------------'

// troubles has the counters of the records that an operator could not treat as usual.
var troubles = map[health.Kind][]string{
	health.DeadRecords:    {spi.RejectedRecords, spec.SkippedMetric},
	health.LateRecords:    {operator.LateDroppedMetric, operator.LateJoinedMetric},
	health.RescuedRecords: {tally.Rescued, "rescued_records_total"},
}

// An attribution collects the windows of the datasets of one job.
type attribution struct {
	counted jobmanager.Window
	windows map[api.Dataset]*health.Window
	rescued map[string]bool // the names of the columns for rescued values, in which nulls are the good case
}

func (a attribution) of(d api.Dataset) *health.Window {
	if a.windows[d] == nil {
		a.windows[d] = &health.Window{Shares: map[health.Check]health.Count{}, Behind: a.counted.Behind}
	}
	return a.windows[d]
}

// windowsOf returns the window of each dataset that has had rows. all is the lineage of the cluster.
func windowsOf(
	g *dataflow.Graph, o *steps.Outline, counted jobmanager.Window, all *lineage.Graph,
) map[api.Dataset]*health.Window {
	a := attribution{counted, map[api.Dataset]*health.Window{}, map[string]bool{"_rescued": true, "_rescued_data": true}}
	parents := map[dataflow.OperatorID]dataflow.OperatorID{}
	for _, e := range g.Edges {
		parents[e.To] = e.From
	}
	// The rows of a table that a job writes are counted there.
	isWatchedInput := func(d api.Dataset) bool {
		writes := func(w lineage.Writer) bool { return w.Resource.Kind == api.JobResource }
		return d.Kind != api.TableDataset || !slices.ContainsFunc(all.Writers(d), writes)
	}
	readBy := map[api.Dataset]dataflow.OperatorID{} // a job may read a dataset twice, and only the first source counts
	for _, op := range g.Operators {
		if op.Connector != nil {
			a.rescued[op.Connector.Options["rescued_column"]] = true
		}
		for _, d := range o.Datasets[op.Name] {
			if op.Kind == dataflow.KindSource && readBy[d] == "" && isWatchedInput(d) {
				readBy[d] = op.Name
			}
		}
	}
	for _, op := range g.Operators {
		c, end := counted.Operators[op.Name], op.Name
		if c == nil || model.IsQueue(&op) {
			continue
		}
		if op.Name == parents[op.Name]+" fields" { // it decodes the records of the source before it
			end = parents[op.Name]
		}
		owners := o.Reaches[end]
		if inputs := o.Datasets[end]; len(inputs) > 0 && readBy[inputs[0]] == end {
			owners = inputs
			a.addInput(inputs, op.Kind == dataflow.KindSource, c)
		} else if op.Kind == dataflow.KindSink && len(inputs) > 0 {
			a.addOutput(inputs[0], c, steps.IsFile(g))
		}
		if e, ok := o.Expectations[op.Name]; ok {
			a.of(e.Dataset).Shares[health.Expectation.Of(e.Name)] = health.Count{Bad: c.Counts[calc.ViolationsMetric], Total: c.In}
		}
		if len(owners) > 0 {
			a.addTroubles(owners[0], c)
		}
	}
	// An idle job may still count something, such as its polls.
	maps.DeleteFunc(a.windows, func(_ api.Dataset, w *health.Window) bool {
		hasRows := func(c health.Count) bool { return c != health.Count{} }
		return w.Rows == 0 && !slices.ContainsFunc(slices.Collect(maps.Values(w.Shares)), hasRows)
	})
	return a.windows
}

// addInput takes the counts of a source, or of the operator that decodes its records.
func (a attribution) addInput(inputs []api.Dataset, isSource bool, c *jobmanager.Counted) {
	var inPartitions int64
	for name, n := range c.Counts {
		split, isPartition := strings.CutPrefix(name, tally.Partition)
		topic, number, _ := strings.Cut(split, "/")
		i := slices.IndexFunc(inputs, func(d api.Dataset) bool { return d.Kind == api.TopicDataset && d.Name == topic })
		if isPartition && i >= 0 && n > 0 {
			w := a.of(inputs[i])
			if w.Partitions == nil {
				w.Partitions = map[string]int64{}
			}
			w.Partitions[number], w.Rows, inPartitions = n, w.Rows+n, inPartitions+n
		}
	}
	if len(inputs) > 1 { // the other counts do not say which input they are of
		return
	}
	w := a.of(inputs[0])
	// An older node and the archive do not count partitions, which then must not seem silent.
	if isSource && inPartitions < c.Out {
		w.Rows, w.Behind = c.Out, w.Behind || inPartitions > 0 && inPartitions < c.Out*9/10
	}
	if sampled := c.Counts[tally.Sampled]; sampled > 0 {
		w.Sampled, w.Fields = sampled, withPrefix(c.Counts, tally.Field)
	}
}

func (a attribution) addOutput(d api.Dataset, c *jobmanager.Counted, ofFile bool) {
	w, rows := a.of(d), c.Counts[tally.Rows]
	if _, tallied := c.Counts[tally.Rows]; !tallied && !ofFile {
		rows = c.In
	}
	w.Rows += rows
	for name, nulls := range withPrefix(c.Counts, tally.Nulls) {
		if a.rescued[name] {
			continue
		}
		sum := w.Shares[health.Nulls.Of(name)]
		w.Shares[health.Nulls.Of(name)] = health.Count{Bad: sum.Bad + nulls, Total: sum.Total + rows}
	}
}

// addTroubles adds the late, rescued and dead records of an operator. Their share is that of the records of the operator
// with the most input, since one record passes several.
func (a attribution) addTroubles(d api.Dataset, c *jobmanager.Counted) {
	w := a.of(d)
	for kind, counters := range troubles {
		sum := w.Shares[kind.Of("")]
		for _, name := range counters {
			sum.Bad += c.Counts[name]
		}
		sum.Total = max(sum.Total, c.In, c.Out)
		w.Shares[kind.Of("")] = sum
	}
}

func withPrefix(counts map[string]int64, prefix string) map[string]int64 {
	found := map[string]int64{}
	for name, n := range counts {
		rest, ok := strings.CutPrefix(name, prefix)
		if ok {
			found[rest] = n
		}
	}
	return found
}
