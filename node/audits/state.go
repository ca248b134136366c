package audits

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	stored "github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/node/statetable"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/exec/aggregate"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/taskmanager/pack"
)

// This file compares the groups in a checkpoint with the version of the view that the checkpoint has committed. The two
// must be equal to the bit, whatever was late or rounded, so a sum of hashes decides in constant memory. It needs no
// input, and so also checks the views that no batch query can.

// CheckState compares a view with the state of its job, and returns the build that the state belongs to. checkpoints
// and lake are the locations of the stores.
func CheckState(ctx context.Context, checkpoints, lake string, req Request) (_ model.AuditCheck, build string) {
	if req.Checkpoint.Key == "" {
		return model.NotChecked("its job has no checkpoint"), ""
	}
	resolver := &datasets.Resolver{Root: datasets.Lake(lake), Lake: func() (string, error) { return lake, nil }}
	from, p, err := openCheckpoint(ctx, checkpoints, req.Checkpoint)
	if err != nil {
		return unreadable, ""
	}
	sinks := resolver.WritersOf(&from.Manifest.Plan.Graph, req.View)
	if len(sinks) != 1 || sqljob.IsStaged(sinks[0]) || sqljob.IsCarrying(sinks[0]) {
		return model.NotChecked("it was being changed at the last checkpoint"), ""
	}
	n := p.Nodes[slices.IndexFunc(p.Nodes, func(n *plan.Node) bool { return n.Name == string(sinks[0].Name) })]
	build, changed := stampOf(from.Manifest, sinks[0].Name)
	reader, err := aggregate.NewStateReader(p, n)
	if reader == nil {
		reason := "it does not show the groups of one aggregate"
		return model.AuditCheck{Outcome: model.AuditNotChecked, Reason: reason, Unsupported: err == nil}, build
	}
	snap, err := versionWith(ctx, resolver, req.View, build, changed)
	if err != nil {
		return model.NotChecked("the version of the last checkpoint cannot be read"), build
	}
	inState, inTable := newDigest(n), newDigest(n)
	operator := dataflow.OperatorID(reader.Operator)
	err = statetable.Scan(ctx, from, operator, func(key string, g *aggregate.StoredGroup) error {
		row, err := reader.Row(key, g)
		if row.Batch != nil {
			inState.add(row.Batch, int(row.At))
		}
		return err
	})
	if err != nil {
		return unreadable, build
	}
	for b, err := range snap.Scan(ctx, deltalake.ScanOptions{Columns: n.Names(), Parallelism: 1}) {
		if err != nil {
			return model.NotChecked("its files cannot be read"), build
		}
		for i := range b.Len {
			inTable.add(b, i)
		}
	}
	switch {
	case inState.sum == inTable.sum:
		return model.AuditCheck{Outcome: model.AuditPassed}, build
	case coverage.Parse(snap.Metadata().Configuration[coverage.Property]).Exceptions != nil:
		return model.NotChecked("its coverage has an exception, which may explain what differs"), build
	}
	return model.AuditCheck{Outcome: model.AuditFailed}, build
}

var unreadable = model.NotChecked("the checkpoint cannot be read, perhaps because its job has deleted it meanwhile")

// openCheckpoint returns a checkpoint with the plan that wrote it.
func openCheckpoint(ctx context.Context, location string, ref checkpoint.Ref) (*checkpoint.Source, *plan.Plan, error) {
	store, err := builtin.Openers().Open(ctx, location)
	if err != nil {
		return nil, nil, err
	}
	from := &checkpoint.Source{Objects: checkpoint.Objects{Store: store, Clock: clock.Wall()}}
	if from.Manifest, err = from.Objects.Load(ctx, ref); err != nil {
		return nil, nil, err
	}
	packed, err := objstore.ReadAll(ctx, store, packs.Folder+from.Manifest.Pack+pack.Suffix)
	if err != nil {
		return nil, nil, err
	}
	const path = "job" + pack.Suffix // in the folder of the task
	if err := os.WriteFile(path, packed, 0o600); err != nil {
		return nil, nil, err
	}
	job, err := jobfile.OpenPack(builtin.Connectors(), path)
	if err != nil {
		return nil, nil, err
	}
	p, err := job.Plan(nil)
	return from, p, err
}

// stampOf returns what the sink of a view has recorded in a checkpoint: its build, and its last change of rows.
func stampOf(m *checkpoint.Manifest, sink dataflow.OperatorID) (build string, changed uint64) {
	for _, part := range m.Parts {
		for _, h := range part.Commits {
			var p spi.Progress
			var writer stored.Record // which has these two fields under the same names
			if h.Seq == spi.ProgressSeq && json.Unmarshal(h.Data, &p) == nil && p.Operator == sink &&
				json.Unmarshal(p.Writer, &writer) == nil {
				build, changed = max(build, writer.Build), max(changed, writer.Changed)
			}
		}
	}
	return build, changed
}

// versionWith returns the newest version of a view with the rows that a build had after some change.
func versionWith(
	ctx context.Context, r *datasets.Resolver, name, build string, changed uint64,
) (*deltalake.Snapshot, error) {
	errNoVersion := errors.New("the view has no such version")
	store, err := r.StoreOfTable(ctx, name)
	if store == nil {
		return nil, errors.Join(errNoVersion, err)
	}
	t, err := deltalake.Open(ctx, store, deltalake.TableOptions{})
	if err != nil {
		return nil, err
	}
	for snap := t.Latest(); err == nil; snap, err = t.At(ctx, snap.Version()-1) {
		record, err := stored.RecordOf(snap)
		if record == nil || record.Build != build || record.Changed < changed {
			return nil, errors.Join(errNoVersion, err)
		}
		if record.Changed == changed {
			return snap, nil
		}
	}
	return nil, errNoVersion
}

// A digest sums the hashes of rows, so their order does not matter.
type digest struct {
	sum     uint64
	columns []int
	layout  *column.Layout
	vectors []*column.Vector
	packed  []byte
}

// newDigest leaves out the partition columns of a view, because Delta stores an empty string in those as null.
func newDigest(view *plan.Node) *digest {
	d, schema := new(digest), new(column.Schema)
	for i, f := range view.Schema.Fields {
		if !column.ContainsFold(view.Op.(plan.Materialize).PartitionBy, f.Name) {
			d.columns, schema.Fields = append(d.columns, i), append(schema.Fields, f)
		}
	}
	d.layout, d.vectors = column.NewLayout(schema), make([]*column.Vector, len(d.columns))
	return d
}

func (d *digest) add(b *column.Batch, row int) {
	for i, at := range d.columns {
		d.vectors[i] = b.Columns[at]
	}
	d.packed = d.layout.Append(d.packed[:0], d.vectors, row)
	d.sum += xxhash.Sum64(d.packed)
}
