package write

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sparksql"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// These hints give an INSERT .. BY NAME in Spark's dialect the rules of a DataFrame's writer. Their arguments are
// partition = 'COLUMN' and cluster = 'COLUMN', and may repeat.
const (
	// EnforceSchemaHint refuses values that would need a cast, and another layout than the table's.
	EnforceSchemaHint = "ENFORCE_SCHEMA"
	// OverwriteSchemaHint gives the table the query's columns and that layout. Its properties stay.
	OverwriteSchemaHint = "OVERWRITE_SCHEMA"
)

// A SchemaError refuses rows that do not fit a table.
type SchemaError struct {
	Class string // Delta's name for the condition
	error
}

// A schemaHint is one of the hints above.
type schemaHint struct {
	overwrites           bool
	partitions, clusters []string
}

// schemaHintOf returns nil if a statement has none.
func schemaHintOf(f *stmt.Fragment, n *syntax.Insert) (*schemaHint, error) {
	for _, hint := range n.Hints {
		h := &schemaHint{overwrites: strings.EqualFold(hint.Name.Name, OverwriteSchemaHint), partitions: []string{}}
		if !h.overwrites && !strings.EqualFold(hint.Name.Name, EnforceSchemaHint) {
			continue
		}
		if !n.ByName || h.overwrites && (!n.Overwrite || n.ReplaceWhere != nil || n.Partition != nil) {
			return nil, f.ErrorAt(hint.Span, "this hint needs BY NAME, and %s an INSERT OVERWRITE of all rows",
				OverwriteSchemaHint)
		}
		for _, arg := range hint.Args {
			switch strings.ToLower(arg.Key) {
			case "partition":
				h.partitions = append(h.partitions, arg.Value)
			case "cluster":
				h.clusters = append(h.clusters, arg.Value)
			default:
				return nil, f.Expected("partition = 'COLUMN' or cluster = 'COLUMN'", arg)
			}
		}
		return h, nil
	}
	return nil, nil
}

func sameNames(a, b []string) bool { return slices.EqualFunc(a, b, strings.EqualFold) }

// enforce applies EnforceSchemaHint.
func (to *target) enforce(h *schemaHint, snap *deltalake.Snapshot) error {
	to.enforced, to.matching = true, ducksql.Evolving
	clusters := snap.ClusteringColumns()
	if len(h.partitions)+len(h.clusters) == 0 || sameNames(h.partitions, to.parts) && sameNames(h.clusters, clusters) {
		return nil
	}
	return &SchemaError{"DELTA_METADATA_MISMATCH", fmt.Errorf(
		"the table is partitioned by %v and clustered by %v: name those columns, or overwrite it with overwriteSchema",
		to.parts, clusters)}
}

// checkEnforced refuses columns that the table holds only after a cast, or after a change that was not asked for.
func (to *target) checkEnforced(columns []deltalake.Field) error {
	unpartitioned := *to.metadata // so that a partition column takes narrower values too
	unpartitioned.PartitionColumns = nil
	merged, err := deltalake.MergeSchema(&unpartitioned, deltalake.NewSchema(columns...))
	if err != nil {
		return &SchemaError{"DELTA_FAILED_TO_MERGE_FIELDS",
			fmt.Errorf("%w: cast it, or overwrite the table with overwriteSchema", err)}
	}
	if merged != &unpartitioned && !to.evolves {
		return &SchemaError{"DELTA_METADATA_MISMATCH", fmt.Errorf(
			"a schema mismatch: set mergeSchema to add columns, or overwriteSchema to replace them\ntable: %s\nrows:  %s",
			column.StructOf(to.fields...), column.StructOf(columns...))}
	}
	return nil
}

// overwriteSchema is Insert with OverwriteSchemaHint.
func (w *Writer) overwriteSchema(
	ctx context.Context, f *stmt.Fragment, n *syntax.Insert, h *schemaHint, out result.Output,
) error {
	name, t, err := w.session.Target(ctx, f, n.Table, catalog.Modify, catalog.Create) // as CREATE OR REPLACE needs
	if err != nil {
		return err
	}
	if len(h.partitions) > 0 && w.settings.Is(sparksql.OverwriteModeSetting, "dynamic") {
		return &SchemaError{"DELTA_OVERWRITE_SCHEMA_WITH_DYNAMIC_PARTITION_OVERWRITE", fmt.Errorf(
			"overwriteSchema would replace all partitions of %s, and the overwrite mode is dynamic: use mergeSchema", name)}
	}
	r, err := w.TableRows(ctx, f, n.With, n.Query)
	if err != nil {
		return err
	}
	defer r.Drop()
	old := w.lake.Pinned(t)
	w.lake.NoteRead(t, old, nil) // A concurrent change of the properties must be a conflict.
	o := deltalake.OverwriteOptions{Schema: r.Schema, WriteOptions: w.lake.WriteOptions(t)}
	if !sameNames(h.partitions, old.Metadata().PartitionColumns) || h.clusters != nil {
		o.Definition = &deltalake.Definition{
			Properties: map[string]string{}, Description: old.Metadata().Description,
			PartitionColumns: h.partitions, ClusterBy: h.clusters,
		}
		for _, p := range lake.Properties(old) {
			o.Definition.Properties[p[0]] = p[1]
		}
	}
	res, err := t.Overwrite(ctx, r.All, o)
	if err != nil {
		return fmt.Errorf("table %s: %w", name, err)
	}
	return out.Done(insertSummary(name, res, r.N))
}
