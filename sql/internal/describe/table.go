package describe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// createText is the statement that makes a table like another. What CREATE TABLE does not take
// follows in statements of its own.
func createText(name string, snap *deltalake.Snapshot, at string, grammar syntax.Dialect) string {
	var cols, props, more []string
	literal := func(text string) string { return syntax.QuoteString(text, grammar) }
	if grammar == syntax.Spark && slices.ContainsFunc(snap.Schema().Fields, coldef.HasDefault) {
		props = append(props, "  'delta.feature."+coldef.DefaultsFeature+"' = 'supported'")
	}
	for _, f := range snap.Schema().Fields {
		cols = append(cols, "  "+coldef.Definition(f, grammar))
	}
	for _, p := range lake.Properties(snap) {
		if rule, ok := strings.CutPrefix(p[0], "delta.constraints."); ok {
			more = append(more, fmt.Sprintf(";\nALTER TABLE %s ADD CONSTRAINT %s CHECK (%s)", name, rule, p[1]))
			continue
		}
		props = append(props, fmt.Sprintf("  %s = %s", literal(p[0]), literal(p[1])))
	}
	text := "CREATE TABLE " + name + " (\n" + strings.Join(cols, ",\n") + ")\nUSING delta"
	list := func(clause string, names []string) {
		if len(names) > 0 {
			quoted := make([]string, len(names))
			for i, n := range names {
				quoted[i] = sqltext.PlainName(n)
			}
			text += "\n" + clause + " (" + strings.Join(quoted, ", ") + ")"
		}
	}
	list("PARTITIONED BY", snap.Metadata().PartitionColumns)
	list("CLUSTER BY", snap.ClusteringColumns())
	if d := snap.Metadata().Description; d != "" {
		text += "\nCOMMENT " + literal(d)
	}
	if at != "" {
		text += "\nLOCATION " + literal(at)
	}
	if len(props) > 0 {
		text += "\nTBLPROPERTIES (\n" + strings.Join(props, ",\n") + ")"
	}
	return text + strings.Join(more, "")
}

// ShowProperties is SHOW TBLPROPERTIES name [('key')].
func (d *Describer) ShowProperties(ctx context.Context, f *stmt.Fragment, n *syntax.Show, out result.Output) error {
	name, t, err := d.session.Target(ctx, f, n.Name, catalog.Select)
	if err != nil {
		return err
	}
	only := n.Property
	all := lake.Properties(t.Latest())
	if only != "" {
		all = slices.DeleteFunc(all, func(p [2]string) bool { return p[0] != only })
		if len(all) == 0 {
			return fmt.Errorf("table %s has no property %s: SHOW TBLPROPERTIES %s lists those it has", name, only, name)
		}
	}
	return result.Send(out, result.TextColumns("key", "value"), func(row func(...any)) {
		for _, p := range all {
			row(p[0], p[1])
		}
	})
}

// Extended is DESCRIBE [TABLE] EXTENDED name: its columns, and what else is known, in the rows
// that Spark has for it.
func (d *Describer) Extended(ctx context.Context, path []string, out result.Output) error {
	if err := d.lake.May(ctx, path, catalog.Select); err != nil {
		return err
	}
	name := strings.Join(path, ".")
	fields, view, err := d.lake.ColumnsOf(ctx, path)
	if err != nil {
		return err
	}
	var about [][2]string
	if view != nil {
		about = [][2]string{{"Name", name}, {"Type", "VIEW"}, {"View Text", view.Text()}}
	} else {
		t, err := d.lake.Existing(ctx, path)
		if err != nil {
			return err
		}
		at, err := d.lake.ShownLocation(ctx, path)
		if err != nil {
			return err
		}
		snap := t.Latest()
		about = [][2]string{{"Name", name}, {"Type", "TABLE"}, {"Provider", "delta"}, {"Location", at}, {"Comment", snap.Metadata().Description},
			{"Created Time", time.UnixMilli(snap.Metadata().CreatedTime).UTC().Format(time.RFC3339)}, {"Partition Columns", strings.Join(snap.Metadata().PartitionColumns, ", ")},
			{"Clustering Columns", strings.Join(snap.ClusteringColumns(), ", ")}, {"Version", fmt.Sprint(snap.Version())}, {"Files", fmt.Sprint(snap.NumFiles())}, {"Bytes", fmt.Sprint(snap.SizeBytes())}}
		about = append(about, d.coverageRows(ctx, path)...)
		for _, p := range lake.Properties(snap) {
			about = append(about, [2]string{"Property " + p[0], p[1]})
		}
	}
	return result.DescribeWith(out, fields, about)
}

// Detail is DESCRIBE DETAIL, with the columns that it has in Spark.
func (d *Describer) Detail(ctx context.Context, f *stmt.Fragment, n *syntax.Describe, out result.Output) error {
	name, t, err := d.session.Target(ctx, f, n.Name, catalog.Select)
	if err != nil {
		return err
	}
	at, err := d.lake.TableURI(ctx, f.Table(n.Name))
	if err != nil {
		return err
	}
	snap := d.lake.Pinned(t)
	result.SendReport(out, result.Report{Table: snap})
	m, protocol := snap.Metadata(), snap.Protocol()
	const text = `SELECT 'delta' AS format, $1::VARCHAR AS id, $2::VARCHAR AS name, $3::VARCHAR AS description, $4::VARCHAR AS location,
		make_timestamptz($5::BIGINT) AS createdAt, make_timestamptz($6::BIGINT) AS lastModified,
		coalesce($7::JSON::VARCHAR[], []) AS partitionColumns, coalesce($8::JSON::VARCHAR[], []) AS clusteringColumns,
		$9::BIGINT AS numFiles, $10::BIGINT AS sizeInBytes, $11::JSON::MAP(VARCHAR, VARCHAR) AS properties,
		$12::INTEGER AS minReaderVersion, $13::INTEGER AS minWriterVersion, $14::JSON::VARCHAR[] AS tableFeatures`
	return d.session.Answer(ctx, duck.Query{Text: text,
		Args: []any{m.ID, name, result.NullIfEmpty(m.Description), at, m.CreatedTime * 1000, snap.Timestamp().UnixMicro(),
			sqltext.JSON(m.PartitionColumns), sqltext.JSON(snap.ClusteringColumns()), snap.NumFiles(), snap.SizeBytes(),
			sqltext.JSON(m.Configuration),
			protocol.MinReaderVersion, protocol.MinWriterVersion, sqltext.JSON(protocol.Features())}}, out)
}

// ShowCreate answers with the statement that makes a table or view.
func (d *Describer) ShowCreate(ctx context.Context, path []string, grammar syntax.Dialect, out result.Output) error {
	if err := d.lake.May(ctx, path, catalog.Select); err != nil {
		return err
	}
	var text string
	_, err := d.lake.Open(ctx, path)
	if v, ok := errors.AsType[*lake.ViewError](err); ok {
		text = "CREATE VIEW " + sqltext.NameOf(path) + " AS " + v.View.Text()
	} else {
		t, err := d.lake.Existing(ctx, path)
		if err != nil {
			return err
		}
		at, err := d.lake.ExternalLocation(ctx, path)
		if err != nil {
			return err
		}
		text = createText(sqltext.NameOf(path), t.Latest(), at, grammar)
		if info, err := lake.MaterializedInfo("", t.Latest()); err == nil {
			text = strings.TrimSpace(info.Definition)
		}
	}
	return result.Send(out, result.TextColumns("statement"), func(row func(...any)) { row(text) })
}

// History is DESCRIBE HISTORY name [LIMIT n]: the versions of a table, newest first.
func (d *Describer) History(ctx context.Context, f *stmt.Fragment, n *syntax.Describe, out result.Output) error {
	_, t, err := d.session.Target(ctx, f, n.Name, catalog.Select)
	if err != nil {
		return err
	}
	most := 0
	if n.Limit != nil {
		const what = "a number of versions"
		text, err := f.Constant(n.Limit, what, syntax.Number, syntax.String)
		if err != nil {
			return err
		}
		if most, err = strconv.Atoi(text); err != nil || most < 1 {
			return f.Expected(what, n.Limit)
		}
	}
	all, err := t.History(ctx, most)
	if err != nil {
		return err
	}
	result.SendReport(out, result.Report{History: all})
	if err := out.Columns(historyColumns); err != nil {
		return err
	}
	for _, h := range all {
		if err := out.Row([]any{h.Version, h.AsOf, h.Info.Operation, sqltext.JSON(h.Info.OperationParameters),
			sqltext.JSON(h.Info.OperationMetrics), catalog.Writer(&h)}); err != nil {
			return err
		}
	}
	return out.End()
}

var historyColumns = []result.Column{
	{Name: "version", Type: "BIGINT"}, {Name: "timestamp", Type: "TIMESTAMPTZ"},
	{Name: "operation", Type: "VARCHAR"}, {Name: "operationParameters", Type: "VARCHAR"},
	{Name: "operationMetrics", Type: "VARCHAR"}, {Name: "writer", Type: "VARCHAR"},
}
