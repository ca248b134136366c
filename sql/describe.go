package sql

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// sqlNames are those that CREATE TABLE has for types, where Delta's log says others.
var sqlNames = map[column.Kind]string{column.KindLong: "bigint", column.KindInteger: "int", column.KindShort: "smallint", column.KindByte: "tinyint"}

// sqlType writes a type as CREATE TABLE takes it.
func sqlType(t *deltalake.Type) string {
	switch t.Kind {
	case column.KindList:
		return "array<" + sqlType(t.Elem) + ">"
	case column.KindMap:
		return "map<" + sqlType(t.Key) + ", " + sqlType(t.Elem) + ">"
	case column.KindStruct:
		if t.IsVariant() {
			return t.String()
		}
		of := make([]string, len(t.Fields))
		for i, f := range t.Fields {
			of[i] = plainName(f.Name) + ": " + sqlType(f.Type)
		}
		return "struct<" + strings.Join(of, ", ") + ">"
	}
	return cmp.Or(sqlNames[t.Kind], t.String())
}

// plainName writes a name in backticks where it needs them.
func plainName(name string) string {
	if first := lex(name)[0]; first.Kind == syntax.WordToken && first.Text == name {
		return name
	}
	return backticks(name)
}

// said returns a text of a column's metadata.
func said(f deltalake.Field, key string) (text string) {
	if json.Unmarshal(f.Metadata[key], &text) != nil {
		return strings.Trim(string(f.Metadata[key]), `"`)
	}
	return text
}

// typeText writes the type of a column: of one that bounds a text's length, what Spark calls it.
func typeText(f deltalake.Field) string {
	return cmp.Or(said(f, "__CHAR_VARCHAR_TYPE_STRING"), sqlType(f.Type))
}

// columnText writes a column as CREATE TABLE takes it.
func columnText(f deltalake.Field, d syntax.Dialect) string {
	text := plainName(f.Name) + " " + typeText(f)
	if !f.Nullable {
		text += " NOT NULL"
	}
	if c := said(f, "comment"); c != "" {
		text += " COMMENT " + syntax.QuoteString(c, d)
	}
	switch {
	case f.Metadata["CURRENT_DEFAULT"] != nil:
		text += " DEFAULT " + said(f, "CURRENT_DEFAULT")
	case f.Metadata["delta.generationExpression"] != nil:
		text += " GENERATED ALWAYS AS (" + said(f, "delta.generationExpression") + ")"
	case f.Metadata["delta.identity.start"] != nil:
		how := "ALWAYS"
		if said(f, "delta.identity.allowExplicitInsert") == "true" {
			how = "BY DEFAULT"
		}
		text += fmt.Sprintf(" GENERATED %s AS IDENTITY (START WITH %s INCREMENT BY %s)", how, said(f, "delta.identity.start"), said(f, "delta.identity.step"))
	}
	return text
}

// ownProperties are kept by the table itself: nobody sets them.
var ownProperties = []string{"delta.columnMapping.maxColumnId", "delta.rowTracking.materializedRowIdColumnName", "delta.rowTracking.materializedRowCommitVersionColumnName",
	"delta.inCommitTimestampEnablementVersion", "delta.inCommitTimestampEnablementTimestamp"}

// properties returns the table's, without its own.
func properties(snap *deltalake.Snapshot) (pairs [][2]string) {
	all := snap.Metadata().Configuration
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if !slices.Contains(ownProperties, key) {
			pairs = append(pairs, [2]string{key, all[key]})
		}
	}
	return pairs
}

// createText is the statement that makes a table like another. What CREATE TABLE does not take
// follows in statements of its own.
func createText(name string, snap *deltalake.Snapshot, at string, grammar syntax.Dialect) string {
	var cols, props, more []string
	literal := func(text string) string { return syntax.QuoteString(text, grammar) }
	if grammar == syntax.Spark && slices.ContainsFunc(snap.Schema().Fields, hasDefault) {
		props = append(props, "  'delta.feature."+defaultsFeature+"' = 'supported'")
	}
	for _, f := range snap.Schema().Fields {
		cols = append(cols, "  "+columnText(f, grammar))
	}
	for _, p := range properties(snap) {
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
				quoted[i] = plainName(n)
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

// nameOf writes the path of a table as statements take it.
func nameOf(path []string) string {
	parts := make([]string, len(path))
	for i, p := range path {
		parts[i] = plainName(p)
	}
	return strings.Join(parts, ".")
}

// elsewhereAt returns where a table lies that the lake only has a name for; "": in the lake.
func (s *Session) elsewhereAt(ctx context.Context, path []string) (string, error) {
	e, err := s.lake.entry(ctx, strings.Join(path, "."))
	if err != nil {
		return "", err
	}
	c, err := s.lake.catalog(ctx)
	if err != nil || e.Location == c.Location(e.Database, e.Name) {
		return "", err
	}
	return e.Location, nil
}

// showProperties is SHOW TBLPROPERTIES name [('key')].
func (s *Session) showProperties(ctx context.Context, f *fragment, n *syntax.Show, out Output) error {
	name, t, err := s.target(ctx, f, n.Name, catalog.Select)
	if err != nil {
		return err
	}
	only := n.Property
	all := properties(t.Latest())
	if only != "" {
		all = slices.DeleteFunc(all, func(p [2]string) bool { return p[0] != only })
		if len(all) == 0 {
			return fmt.Errorf("table %s has no property %s: SHOW TBLPROPERTIES %s lists those it has", name, only, name)
		}
	}
	return give(out, []Column{{"key", "VARCHAR"}, {"value", "VARCHAR"}}, func(row func(...any)) {
		for _, p := range all {
			row(p[0], p[1])
		}
	})
}

// give answers with a few rows.
func give(out Output, cols []Column, rows func(row func(...any))) error {
	err := out.Columns(cols)
	rows(func(values ...any) {
		if err == nil {
			err = out.Row(values)
		}
	})
	if err != nil {
		return err
	}
	return out.End()
}

// describeExtended is DESCRIBE [TABLE] EXTENDED name: its columns, and what else is known, in the rows
// that Spark has for it.
func (s *Session) describeExtended(ctx context.Context, path []string, out Output) error {
	if err := s.lake.may(ctx, path, catalog.Select); err != nil {
		return err
	}
	name := strings.Join(path, ".")
	fields, view, err := s.columnsOf(ctx, path)
	if err != nil {
		return err
	}
	var about [][2]string
	if view != nil {
		about = [][2]string{{"Name", name}, {"Type", "VIEW"}, {"View Text", view.Text()}}
	} else {
		t, err := s.existing(ctx, path)
		if err != nil {
			return err
		}
		at, err := s.shownLocation(ctx, path)
		if err != nil {
			return err
		}
		snap := t.Latest()
		about = [][2]string{{"Name", name}, {"Type", "TABLE"}, {"Provider", "delta"}, {"Location", at}, {"Comment", snap.Metadata().Description},
			{"Created Time", time.UnixMilli(snap.Metadata().CreatedTime).UTC().Format(time.RFC3339)}, {"Partition Columns", strings.Join(snap.Metadata().PartitionColumns, ", ")},
			{"Clustering Columns", strings.Join(snap.ClusteringColumns(), ", ")}, {"Version", fmt.Sprint(snap.Version())}, {"Files", fmt.Sprint(snap.NumFiles())}, {"Bytes", fmt.Sprint(snap.SizeBytes())}}
		for _, p := range properties(snap) {
			about = append(about, [2]string{"Property " + p[0], p[1]})
		}
	}
	return describeWith(out, fields, about)
}

// describeWith answers with some columns, and then with facts about their table.
func describeWith(out Output, fields []deltalake.Field, about [][2]string) error {
	return give(out, describeColumns, func(row func(...any)) {
		for _, f := range fields {
			row(f.Name, typeText(f), said(f, "comment"))
		}
		row("", "", "")
		row("# Detailed Table Information", "", "")
		for _, a := range about {
			if a[1] != "" {
				row(a[0], a[1], "")
			}
		}
	})
}

// shownLocation returns where a table is, without the options of a URL, which may hold secrets.
func (s *Session) shownLocation(ctx context.Context, path []string) (string, error) {
	at, err := s.lake.location(ctx, path)
	if err != nil {
		return "", err
	}
	other, err := s.elsewhereAt(ctx, path)
	at, _, _ = strings.Cut(cmp.Or(other, at), "?")
	return at, err
}

// tableURI is shownLocation as Spark writes it.
func (s *Session) tableURI(ctx context.Context, path []string) (string, error) {
	at, err := s.shownLocation(ctx, path)
	if !strings.Contains(at, ":/") {
		at = "file:" + absolute(at)
	}
	return at, err
}

var describeColumns = []Column{{"col_name", "VARCHAR"}, {"data_type", "VARCHAR"}, {"comment", "VARCHAR"}}

func nullIfEmpty(text string) any {
	if text == "" {
		return nil
	}
	return text
}

// describeDetail is DESCRIBE DETAIL, with the columns that it has in Spark.
func (s *Session) describeDetail(ctx context.Context, f *fragment, n *syntax.Describe, out Output) error {
	name, t, err := s.target(ctx, f, n.Name, catalog.Select)
	if err != nil {
		return err
	}
	at, err := s.tableURI(ctx, f.table(n.Name))
	if err != nil {
		return err
	}
	snap := s.lake.seen[t]
	m, protocol := snap.Metadata(), snap.Protocol()
	const text = `SELECT 'delta' AS format, $1::VARCHAR AS id, $2::VARCHAR AS name, $3::VARCHAR AS description, $4::VARCHAR AS location,
		make_timestamptz($5::BIGINT) AS createdAt, make_timestamptz($6::BIGINT) AS lastModified,
		coalesce($7::JSON::VARCHAR[], []) AS partitionColumns, coalesce($8::JSON::VARCHAR[], []) AS clusteringColumns,
		$9::BIGINT AS numFiles, $10::BIGINT AS sizeInBytes, $11::JSON::MAP(VARCHAR, VARCHAR) AS properties,
		$12::INTEGER AS minReaderVersion, $13::INTEGER AS minWriterVersion, $14::JSON::VARCHAR[] AS tableFeatures`
	return s.answer(ctx, query{text, []any{m.ID, name, nullIfEmpty(m.Description), at, m.CreatedTime * 1000, snap.Timestamp().UnixMicro(),
		plain(m.PartitionColumns), plain(snap.ClusteringColumns()), snap.NumFiles(), snap.SizeBytes(), plain(m.Configuration),
		protocol.MinReaderVersion, protocol.MinWriterVersion, plain(protocol.Features())}}, out)
}
