package external

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/hive"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// RunOnHive runs a statement that alters or describes a table in one of Hive's formats, and reports whether it is one.
func (e *Reader) RunOnHive(
	ctx context.Context, f *stmt.Fragment, statement syntax.Statement, out result.Output,
) (done bool, err error) {
	on := func(name syntax.Name, need catalog.Right, run func(*hiveTable) error) (bool, error) {
		_, err := e.lake.Open(ctx, f.Table(name))
		other, ok := errors.AsType[*lake.NotDeltaError](err)
		if !ok {
			return false, nil
		}
		h, err := newHiveTable(e, other.Table)
		if need != catalog.Select {
			err = cmp.Or(e.lake.MayChangeNow(), e.session.NotTemporary(ctx, f, name), err)
		}
		if err := cmp.Or(e.lake.May(ctx, f.Table(name), need), err); err != nil {
			return true, err
		}
		return true, run(h)
	}
	switch n := statement.(type) {
	case *syntax.Truncate:
		return on(n.Table, catalog.Modify, func(h *hiveTable) error { return h.truncate(ctx, f, n, out) })
	case *syntax.AlterTable:
		switch c := n.Change.(type) {
		case *syntax.ChangePartitions:
			return on(n.Table, catalog.Modify, func(h *hiveTable) error { return h.change(ctx, f, c, out) })
		case *syntax.RepairPartitions:
			return on(n.Table, catalog.Modify, func(h *hiveTable) error { return h.repair(ctx, c.Mode, out) })
		}
	case *syntax.Convert:
		return on(n.Table, catalog.Create, func(h *hiveTable) error { return h.convert(ctx, out) })
	case *syntax.Refresh:
		return on(n.Table, catalog.Select, func(h *hiveTable) error { return out.Done("each query lists the files of "+h.String(), 0) })
	case *syntax.Show:
		if n.What == "PARTITIONS" {
			return on(n.Name, catalog.Select, func(h *hiveTable) error { return h.showPartitions(ctx, f, n.Partition, out) })
		}
	case *syntax.Describe:
		if n.What == "EXTENDED" {
			return on(n.Name, catalog.Select, func(h *hiveTable) error { return h.describe(out) })
		}
	}
	return false, nil
}

// hiveLocation returns a folder or URL as the metastore has it.
func hiveLocation(text string) string {
	at := catalog.Canonical(text)
	if strings.HasPrefix(at, "/") {
		return "file:" + at
	}
	return strings.TrimSuffix(text, "/")
}

func propertyMap(all []syntax.Property) map[string]string {
	out := map[string]string{}
	for _, p := range all {
		out[p.Key] = p.Value
	}
	return out
}

// values returns what a PARTITION clause says of each partition column, or "".
func (h *hiveTable) values(f *stmt.Fragment, clause []*syntax.Assignment) (_ []string, err error) {
	values := make([]string, len(h.Keys))
	for _, a := range clause {
		i := slices.Index(h.Keys, sqltext.NameKey(a.Column))
		if i < 0 || values[i] != "" || a.Value == nil {
			return nil, f.ErrorAt(a.Span, "%s is partitioned by (%s): give each of these columns one value",
				h, strings.Join(h.Keys, ", "))
		}
		switch text := a.Value.Pos().Of(f.Src); x := a.Value.(type) {
		case *syntax.TypedLiteral:
			values[i] = x.Value
		default:
			if column.ContainsFold(sqltext.TrueOrFalse, text) || sqltext.IntegerPattern.MatchString(text) ||
				sqltext.DecimalPattern.MatchString(text) {
				values[i] = strings.ToLower(text)
			} else if !strings.EqualFold(text, "null") {
				values[i], err = f.Constant(x, "a literal", syntax.String, syntax.Number)
			}
		}
		if err != nil {
			return nil, err
		}
		values[i] = cmp.Or(values[i], hive.NullPartition)
	}
	return values, nil
}

// change is ALTER TABLE .. ADD PARTITION and DROP PARTITION.
func (h *hiveTable) change(
	ctx context.Context, f *stmt.Fragment, c *syntax.ChangePartitions, out result.Output,
) (err error) {
	var add, drop []catalog.Partition
	for _, spec := range c.Partitions {
		var p catalog.Partition
		if p.Values, err = h.values(f, spec.Values); err != nil {
			return err
		}
		if spec.Location != nil {
			at := spec.Location.Value
			if !strings.HasPrefix(at, "/") && !strings.Contains(at, ":/") { // as in Hive
				at = h.Location + "/" + at
			}
			p.Location = hiveLocation(at)
			if err := h.e.mayUseFolder(ctx, catalog.Canonical(p.Location), false, catalog.Select); err != nil {
				return err
			}
		}
		if !c.Drop {
			add = append(add, p)
			continue
		}
		found, err := h.Partitions(ctx, hive.Matching(p.Values))
		if err != nil || len(found) == 0 && !c.Optional {
			return cmp.Or(err, f.ErrorAt(spec.Span, "%s has no such partition: SHOW PARTITIONS lists them", h))
		}
		drop = append(drop, found...)
	}
	return h.apply(ctx, add, drop, c.Optional, out)
}

// repair is MSCK REPAIR TABLE.
func (h *hiveTable) repair(ctx context.Context, mode string, out result.Output) (err error) {
	var add, drop, registered []catalog.Partition
	if mode != "DROP" && len(h.Keys) > 0 {
		add, err = h.discover(ctx)
	}
	if mode != "ADD" && err == nil {
		registered, err = h.Partitions(ctx, nil)
	}
	if err != nil {
		return err
	}
	for _, p := range registered {
		folder, err := h.open(ctx, p.Location, false)
		if err != nil {
			return err
		}
		drop = append(drop, p)
		for _, err := range folder.store.List(ctx, folder.prefix, "") {
			if err != nil {
				return err
			}
			drop = drop[:len(drop)-1]
			break
		}
	}
	return h.apply(ctx, add, drop, true, out)
}

func (h *hiveTable) apply(
	ctx context.Context, add, drop []catalog.Partition, ifNotExists bool, out result.Output,
) error {
	if len(h.Keys) == 0 || !h.ListsPartitions() {
		return fmt.Errorf("%s has no partitions in the metastore, and queries find its files by themselves: leave the statement out", h)
	}
	_, err := h.typed(add)
	if err == nil {
		err = h.Drop(ctx, drop, true)
	}
	if err == nil {
		add, err = h.Add(ctx, add, ifNotExists)
	}
	if err != nil {
		return err
	}
	return out.Done(fmt.Sprintf("%s: %d partitions added, %d dropped", h, len(add), len(drop)), 0)
}

func (h *hiveTable) showPartitions(
	ctx context.Context, f *stmt.Fragment, clause []*syntax.Assignment, out result.Output,
) error {
	values, err := h.values(f, clause)
	if err != nil || len(h.Keys) == 0 {
		return cmp.Or(err, fmt.Errorf("table %s has no partition columns", h))
	}
	all, err := h.partitions(ctx)
	if err != nil {
		return err
	}
	return result.Send(out, result.TextColumns("partition"), func(row func(...any)) {
		for _, p := range all {
			if hive.Matching(values)(p.Values) {
				row(h.PartitionName(p.Values))
			}
		}
	})
}

func (h *hiveTable) describe(out result.Output) error {
	return result.DescribeWith(out, h.fields,
		[][2]string{{"Name", h.String()}, {"Type", "TABLE"}, {"Provider", h.Provider()}, {"Location", h.Location},
			{"Partition Columns", strings.Join(h.Keys, ", ")}})
}

// convert is CONVERT TO DELTA. That takes all files in the table's folder, so these must be the table's rows.
func (h *hiveTable) convert(ctx context.Context, out result.Output) error {
	root, err := h.open(ctx, h.Location, false)
	if err == nil {
		err = h.e.lake.May(ctx, []string{"delta", root.location + "/"}, catalog.Create)
	}
	if err != nil {
		return err
	}
	all, err := h.partitions(ctx)
	if err != nil {
		return err
	}
	scans, err := h.scans(ctx, all)
	if err != nil {
		return err
	}
	files, err := root.dataFiles(ctx)
	if err != nil {
		return err
	}
	left := len(files)
	for _, scan := range scans {
		if !scan.isText {
			left -= len(scan.Files)
		}
	}
	if left != 0 || slices.ContainsFunc(all, func(p catalog.Partition) bool {
		return catalog.Canonical(p.Location) != catalog.Canonical(root.location+"/"+h.PartitionName(p.Values))
	}) {
		return fmt.Errorf("the rows of %s are not exactly the Parquet files in its folder: run MSCK REPAIR TABLE, or copy it with CREATE TABLE … AS SELECT", h)
	}
	if _, err := deltalake.Convert(ctx, deltalake.Sub(root.store, root.prefix), h.keys, lake.TableOptions); err != nil {
		return err
	}
	if err := h.BecomeDelta(ctx); err != nil {
		return err
	}
	return out.Done(h.String()+" is a Delta table", 0)
}
