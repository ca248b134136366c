package erasures

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/sql/identity"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/spi"
)

// This file keeps the people of an erasure (a GDPR deletion) from coming back through a source. Weir cannot delete
// records from a topic or from input files, and a backlog or a rebuild would read them again. So the erasure records
// the current end position of each such input (an erasure.Cut). Sources drop the people's records before that position,
// and pass later ones. A source that cannot filter in this way is reported as unreached.

var errCannotFilter = errors.New("only kafka and files sources can drop erased records")

// An erasureFilterer is a source driver that can drop the records of erased people. Cut returns its input's end
// position.
type erasureFilterer interface {
	Cut(context.Context, spi.Env) (erasure.Cut, error)
}

// endPositionOf returns the current end position of a topic or a folder. The job j reads the dataset, or writes it if
// it is a topic, and provides the connection.
func (e JobEraser) endPositionOf(ctx context.Context, j *fsm.Job, dataset api.Dataset) (erasure.Cut, error) {
	connectors := e.Datasets.Connectors()
	reaches := func(d api.Dataset) bool {
		return d == dataset ||
			d.Kind == lineage.PatternDataset && dataset.Kind == api.TopicDataset && d.Connection == dataset.Connection
	}
	for _, op := range j.Plan.Graph.Operators {
		if !slices.ContainsFunc(lineage.OfOperator(op, connectors), reaches) {
			continue
		}
		env, err := e.Datasets.EnvOf(j, &j.Plan.Graph, op.Name)
		if err != nil {
			return erasure.Cut{}, err
		}
		if dataset.Kind == api.TopicDataset {
			env.Connector = sourceOfTopic(env.Connector, dataset.Name)
		} else if op.Kind != dataflow.KindSource {
			continue
		}
		if driver, ok := connectors.SourceDrivers()[env.Connector.Kind].(erasureFilterer); ok {
			return driver.Cut(ctx, env)
		}
	}
	return erasure.Cut{}, fmt.Errorf("%s in the job %s: %w", dataset, j.Pipeline, errCannotFilter)
}

// sourceOfTopic returns a Kafka source for a topic that has only the connection options of another source or sink.
func sourceOfTopic(other dataflow.Connector, topic string) dataflow.Connector {
	options := maps.Clone(other.Options)
	maps.DeleteFunc(options, func(name, _ string) bool {
		group, _, _ := strings.Cut(name, ".")
		return !slices.Contains([]string{spec.ConnectionOption, "bootstrap", "security", "sasl", "ssl", "https"}, group)
	})
	options["topics"] = topic
	return dataflow.Connector{Kind: kafka.Kind, Format: "raw", Options: options}
}

// unfilteredSources reports the sources of a job that may read erased records of a topic or of files again.
func (e JobEraser) unfilteredSources(
	job dataflow.Pipeline, p *plan.Plan, ends map[dataflow.OperatorID][]api.Dataset, known []api.IdentityColumn,
) (all []api.Unreached) {
	for _, n := range p.Nodes {
		scan, isScan := n.Op.(plan.Scan)
		for _, k := range known {
			d := lineage.Parse(k.Dataset)
			hasCut := d.Kind == api.TopicDataset || d.Kind == lineage.FilesDataset
			if !isScan || !hasCut || !slices.Contains(ends[dataflow.OperatorID(n.Name)], d) {
				continue
			}
			u := api.Unreached{Kind: "source", Name: k.Dataset + " in the job " + string(job)}
			switch why := e.whyUnfiltered(n, k.Column); {
			case why != "":
				u.Reason = why + ", so its outputs may keep the people, or get them back"
				u.Cure = "delete the records there, rebuild the outputs, and erase again"
			case scan.Retracts:
				u.Reason = "it has no key, so a later change of an erased row retracts a row that a rebuild has not read"
				u.Cure = "delete the rows in the database, and erase again"
			default:
				continue
			}
			all = append(all, u)
		}
	}
	return all
}

// whyUnfiltered returns why a scan cannot recognize the people's records by an identity column, or "" if it can.
func (e JobEraser) whyUnfiltered(n *plan.Node, path string) string {
	scan := n.Op.(plan.Scan)
	_, canFilter := e.Datasets.Connectors().Source(scan.Source.Name).Driver.(erasureFilterer)
	if !canFilter {
		return "the connector " + scan.Source.Name + " cannot drop erased records"
	}
	top, _, _ := strings.Cut(path, ".")
	name := scan.Source.Options[spec.MetadataOption+"."+top]
	if name != nil {
		if name[0] == "key" || name[0] == "value" {
			return ""
		}
		return path + " is metadata, and not a part of the records"
	}
	if identity.RawColumns(n, top) != nil {
		return ""
	}
	fields := slices.Concat(scan.Declared, scan.Columns.Fields)
	for _, f := range []*plan.Format{scan.Format, scan.KeyFormat} {
		if f != nil {
			fields = append(fields, f.Fields...)
		}
	}
	for _, name := range []string{path, top, record.Rest} {
		if column.FieldIndex(fields, name) >= 0 {
			return ""
		}
	}
	return "it does not declare " + path + " as a field of the records"
}
