package erase

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// This file asks the scans of a plan what they do with the records of erased people when they read them again.

// ScansOf returns the nodes of a plan that read a dataset.
func ScansOf(p *plan.Plan, connectors *spec.Registry, d api.Dataset) ([]*plan.Node, error) {
	ends, err := lineage.OfEndpoints(p, connectors)
	return slices.DeleteFunc(slices.Clone(p.Nodes), func(n *plan.Node) bool {
		_, isScan := n.Op.(plan.Scan)
		return !isScan || !slices.Contains(ends[dataflow.OperatorID(n.Name)], d)
	}), err
}

// A RecordFilter reports whether a scan drops a record. If it only takes a person out, it changes the record's Value.
type RecordFilter func(*spec.Record, erasure.Matcher) bool

// FilterOf returns the filter of a scan of a topic, or nil if its records need a schema registry to be read.
func FilterOf(n *plan.Node, connectors *spec.Registry) (RecordFilter, error) {
	scan := n.Op.(plan.Scan)
	in, err := connectors.Source(scan.Source.Name).Open(scan.Source.Options, scan.Declared)
	if err != nil || in.Avro || in.Described {
		return nil, err
	}
	named := *n
	named.Name, named.Step = "source", "source"
	job, err := stream.Build(nil, func(g *stream.Graph) error {
		rows, rejected, err := exec.Read(g, &named, exec.Options{Connectors: connectors}, nil)
		if err != nil {
			return err
		}
		for i, out := range append(rejected, rows) {
			stream.Write(out, fmt.Sprint("output ", i), stream.Sink{Kind: "blackhole"})
		}
		return nil
	})
	if err != nil || job.Elem("source", 0) != spec.RecordType {
		return nil, err
	}
	for _, hook := range job.Hooks("source") {
		if hook.Erase != nil {
			return func(r *spec.Record, people erasure.Matcher) bool {
				people.IsInteger = hook.IsInteger
				return hook.Erase(spi.Pointer(r), people)
			}, nil
		}
	}
	return nil, nil
}

// CheckMask returns why a plan cannot set a masked column to null when it reads a topic or files again.
func CheckMask(p *plan.Plan, connectors *spec.Registry, c api.IdentityColumn) error {
	d := lineage.Parse(c.Dataset)
	if d.Kind != api.TopicDataset && d.Kind != lineage.FilesDataset {
		return nil
	}
	nodes, err := ScansOf(p, connectors, d)
	if err != nil {
		return err
	}
	top, _, _ := strings.Cut(c.Column, ".")
	for _, n := range nodes {
		scan := n.Op.(plan.Scan)
		in, err := connectors.Source(scan.Source.Name).Open(scan.Source.Options, scan.Declared)
		if err != nil {
			return err
		}
		f, isRead := erasure.FieldAt(scan.Columns.Fields, c.Column)
		isInKey := scan.KeyFormat != nil && column.FieldIndex(scan.KeyFormat.Fields, top) >= 0
		converted := scan.Format != nil && (scan.Format.Name == record.CSV || scan.Format.Prefix != "")
		switch {
		case !isRead && scan.Columns.Index(plan.Rest) < 0: // the column is left out, or is a part of raw text
		case in.Avro, in.Described, in.Encoding == spec.ColumnBatches, converted:
			return fmt.Errorf("%s.%s cannot be masked, because only records in JSON can: move it to columns, "+
				"which erases the whole row", c.Dataset, c.Column)
		case isInKey, scan.Source.Options[spec.MetadataOption+"."+top] != nil:
			return fmt.Errorf("%s.%s cannot be masked, because it is not in the value of a record: move it to columns, "+
				"which erases the whole row", c.Dataset, c.Column)
		case isRead && !f.Nullable:
			return fmt.Errorf("%s.%s cannot be masked, because its source rejects a null: let the field be null, "+
				"as with the type \"string?\" in a flow", c.Dataset, c.Column)
		}
	}
	return nil
}
