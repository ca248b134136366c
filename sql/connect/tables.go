package connect

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/sparksql"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// This file creates and writes tables by their names.

const tableExists = "TABLE_OR_VIEW_ALREADY_EXISTS"

func propertyList(all map[string]string) (list []syntax.Property) {
	for _, key := range slices.Sorted(maps.Keys(all)) {
		list = append(list, syntax.Property{Key: key, Value: all[key]})
	}
	return list
}

func optionalLiteral(text string) *syntax.Literal {
	if text == "" {
		return nil
	}
	return sqltext.StringNode(text)
}

func schemaDefinitions(schema *wire.DataType) ([]*syntax.ColumnDef, error) {
	t, err := frames.Type(schema)
	if err != nil {
		return nil, err
	}
	return columnDefinitions(t.Fields), nil
}

func columnDefinitions(fields []column.Field) (defs []*syntax.ColumnDef) {
	for _, f := range fields {
		defs = append(defs, &syntax.ColumnDef{
			Name: syntax.NewName(f.Name)[0], Type: sqltext.TypeNode(f.Type),
			Comment: optionalLiteral(coldef.Metadata(f, "comment")),
		})
	}
	return defs
}

func checkTableFormat(format string) error {
	if strings.EqualFold(format, "delta") || external.IsWritable(format) {
		return nil
	}
	return wire.Unsupported("tables in the format "+format, "use delta, parquet, csv or json, or "+wire.UseSpark)
}

// createTable runs CREATE TABLE, whose LOCATION is a script's path.
func (r *request) createTable(n *syntax.CreateTable) error {
	if err := checkTableFormat(cmp.Or(n.Using.Name, "delta")); err != nil {
		return err
	}
	old, err := r.lookupTable(n.Table)
	if err != nil {
		return err
	}
	if n.Location != nil {
		if done, err := r.placeTable(n, old); done || err != nil {
			return err
		}
	}
	switch err = r.runCommand(n); {
	case err != nil && old != nil && !n.Replace && !n.IfNotExists:
		return wire.Analysisf(tableExists, "%v", err)
	case err != nil && old == nil && n.MustExist:
		return wire.Analysisf(tableNotFound, "%v", err)
	}
	return err
}

// placeTable resolves LOCATION. A shared server takes only the folder that a Delta table's name means anyway, so that
// nothing may be left to do.
func (r *request) placeTable(n *syntax.CreateTable, old *sql.TableInfo) (done bool, err error) {
	n.Location.Value, err = r.tableLocation(n.Table, n.Using.Name, n.Location.Value)
	if err != nil || external.IsWritable(n.Using.Name) {
		return false, err
	}
	there, err := r.tableAt(n.Location.Value)
	if err != nil {
		return false, err
	}
	onlyNames := n.Columns == nil && n.Query == nil && n.Like == nil
	key := sqltext.NameKey(r.withDatabase(n.Table))
	if old != nil && !old.External && !n.Replace && sqltext.NameKey(r.folderName(n.Location.Value)) == key {
		n.IfNotExists = n.IfNotExists || onlyNames || declaresTable(n, old) // The folder has kept its name after DROP.
	}
	if sqltext.NameKey(there) == key {
		n.Table, n.Location, n.External = there, nil, false
		if old != nil && !old.External && (n.IfNotExists || n.Replace) {
			err = r.sql.MarkExternal(r.ctx, there)
		}
		return onlyNames, err
	}
	if !r.server.private() {
		return false, needsPrivate("LOCATION gives the table " + there.String() + " a second name")
	}
	return false, nil
}

// declaresTable reports whether a statement has the columns and the partitions of a table.
func declaresTable(n *syntax.CreateTable, table *sql.TableInfo) bool {
	same := func(def *syntax.ColumnDef, f column.Field) bool {
		t, err := frames.ParseType(syntax.Print(def.Type, syntax.Spark))
		return err == nil && strings.EqualFold(def.Name.Name, f.Name) && sameLayout(t, f.Type)
	}
	return slices.EqualFunc(n.Columns, table.Columns, same) &&
		slices.EqualFunc(syntax.Names(n.PartitionBy), table.PartitionBy, strings.EqualFold)
}

// createCatalogTable is spark.catalog.createTable.
func (r *request) createCatalogTable(m *wire.CreateTable) (err error) {
	options := newIOOptions(m.Options)
	path := cmp.Or(m.Path, options.take("path"))
	n := &syntax.CreateTable{
		Using: syntax.Ident{Name: r.sourceFormat(m.Source)}, Comment: optionalLiteral(m.Description),
		Location: optionalLiteral(path), Options: propertyList(options),
	}
	if m.Schema != nil {
		if n.Columns, err = schemaDefinitions(m.Schema); err != nil {
			return err
		}
	}
	if n.Table, err = r.tableNamed(m.TableName); err != nil {
		return err
	}
	return r.createTable(n)
}

// saveTable is saveAsTable or insertInto.
func (r *request) saveTable(m *wire.Write) error {
	name, invalid := r.tableNamed(m.Table.TableName)
	rows, err := r.batchFrame(m.Input)
	if err := cmp.Or(invalid, err); err != nil {
		return err
	}
	if m.Table.SaveMethod == wire.SaveInsertInto {
		return r.insertInto(name, rows, m)
	}
	name = r.withDatabase(name)
	old, err := r.lookupTable(name)
	if err := cmp.Or(err, checkWritable(rows, m)); err != nil {
		return err
	}
	format, path := r.sourceFormat(m.Source), newIOOptions(m.Options)["path"]
	if old != nil && m.Source == "" {
		format = old.Format
	}
	if path != "" {
		if path, err = r.tableLocation(name, format, path); err != nil {
			return err
		}
	}
	switch {
	case old == nil:
	case m.Mode == wire.SaveIgnore:
		return nil
	case m.Mode != wire.SaveAppend && m.Mode != wire.SaveOverwrite:
		return wire.Analysisf(tableExists, "%s already exists: use the mode append or overwrite", name)
	case old.Format == "":
		return wire.Analysisf(tableExists, "%s is a view: drop it first", name)
	case path != "" && folderKey(path) != folderKey(old.Location):
		return wire.Analysisf("", "%s has another location than %s: leave out the path, or drop the table", name, path)
	case format != old.Format:
		return wire.Analysisf("", "%s has the format %s: write that format, or drop the table", name, old.Format)
	}
	if format != "delta" {
		return r.saveFileTable(name, old, format, path, rows, m)
	}
	if m, err = r.writerOptions(format, *m); err != nil {
		return err
	}
	if old != nil || path == "" {
		return r.writeDelta(name, rows, m)
	}
	there, err := r.tableAt(path)
	if err == nil && !r.server.private() && sqltext.NameKey(there) != sqltext.NameKey(name) {
		err = needsPrivate("the option path gives the table " + there.String() + " a second name")
	}
	if err == nil {
		err = r.writeDelta(there, rows, m)
	}
	if err != nil {
		return err
	}
	return r.createTable(&syntax.CreateTable{Table: name, IfNotExists: true, Location: sqltext.StringNode(path)})
}

// saveFileTable is saveAsTable for Parquet, CSV and JSON. old is nil, or is appended to or overwritten.
func (r *request) saveFileTable(
	name syntax.Name, old *sql.TableInfo, format, path string, rows *frames.Frame, m *wire.Write,
) error {
	options := newIOOptions(m.Options)
	options.discard("mergeSchema overwriteSchema") // They mean nothing to these writers.
	options.discard("path")
	n := &syntax.CreateTable{
		Table: name, Using: syntax.Ident{Name: format}, Location: optionalLiteral(path), Options: propertyList(options),
		PartitionBy: syntax.NewName(m.PartitioningColumns...), Query: rows.Query,
	}
	switch err := checkTableFormat(format); {
	case err != nil:
		return err
	case m.ClusteringColumns != nil || m.WithSchemaEvolution:
		return wire.Unsupported("clusterBy and schema evolution for "+format, `use format("delta")`)
	case old != nil && m.Mode == wire.SaveAppend: // As in Spark, the table's own options apply.
		by := m.PartitioningColumns
		if by != nil && !slices.EqualFunc(by, old.PartitionBy, strings.EqualFold) || len(rows.Fields) != len(old.Columns) {
			return wire.Analysisf("", "%s has the columns %v and the partitions %v: write the same",
				name, coldef.Names(old.Columns), old.PartitionBy)
		}
		return r.runCommand(&syntax.Insert{Table: name, ByName: true, Query: rows.Query})
	case path != "" && (old == nil || old.External):
		return r.saveExternalFiles(n, old, rows, m)
	case old == nil:
		return r.createTable(n)
	}
	var stored frameCache // first, so that a query that fails leaves the old table
	defer stored.release()
	if err := r.fillCache(&stored, rows.Query); err != nil {
		return err
	}
	if err := r.runCommand(&syntax.Drop{Kind: "TABLE", Name: name}); err != nil {
		return err
	}
	n.Query, n.Location = stored.query(), nil
	return r.createTable(n)
}

// saveExternalFiles writes a folder as save does, and then declares the table over it.
func (r *request) saveExternalFiles(
	n *syntax.CreateTable, old *sql.TableInfo, rows *frames.Frame, m *wire.Write,
) error {
	files := *m
	files.Table, files.Source, files.Options = nil, n.Using.Name, newIOOptions(m.Options)
	files.Options["path"] = n.Location.Value
	err := r.saveAndInvalidate(&files)
	if err == nil && old != nil {
		err = r.runCommand(&syntax.Drop{Kind: "TABLE", Name: n.Table})
	}
	if err != nil {
		return err
	}
	n.Query, n.Columns = nil, columnDefinitions(rows.Fields)
	if err := r.createTable(n); err != nil || len(n.PartitionBy) == 0 {
		return err
	}
	return r.runCommand(&syntax.AlterTable{Table: n.Table, Change: &syntax.RepairPartitions{Mode: "ADD"}})
}

// insertInto matches columns by position.
func (r *request) insertInto(name syntax.Name, rows *frames.Frame, m *wire.Write) error {
	if m.PartitioningColumns != nil || m.ClusteringColumns != nil || m.SortColumnNames != nil {
		return wire.Analysisf("", "insertInto uses the layout of the table: leave out partitionBy, clusterBy and sortBy")
	}
	settings, err := r.optionSettings(m.Options, m.Mode == wire.SaveOverwrite, "insertInto")
	if err != nil {
		return err
	}
	n := &syntax.Insert{
		Table: name, Overwrite: m.Mode == wire.SaveOverwrite, EvolveSchema: m.WithSchemaEvolution, Query: rows.Query,
	}
	r.throughView(&n.Table, new(syntax.Ident))
	return r.runWithSettings(n, settings)
}

// optionSettings refuses the options that stand for no setting.
func (r *request) optionSettings(given map[string]string, overwrites bool, method string) (sparksql.Settings, error) {
	obeyed, err := r.declaredOptions("write", "insert", given, overwrites)
	o, settings := newIOOptions(obeyed), sparksql.Settings{}
	for option, setting := range settingOptions {
		if value := o.take(option); value != "" {
			settings[setting] = value
		}
	}
	return settings, cmp.Or(err, o.refuseRest(method))
}

// writeTo is DataFrame.writeTo. As in Spark, what defines a table counts only when it is created or replaced.
func (r *request) writeTo(m *wire.WriteV2) error {
	name, invalid := r.tableNamed(m.TableName)
	rows, err := r.batchFrame(m.Input)
	if err := cmp.Or(invalid, err); err != nil {
		return err
	}
	if err := checkWritable(rows, &wire.Write{}); err != nil {
		return err
	}
	if slices.Contains([]wire.WriteMode{wire.WriteCreate, wire.WriteReplace, wire.WriteCreateOrReplace}, m.Mode) {
		return r.createByWriter(name, rows, m)
	}
	n := &syntax.Insert{Table: name, ByName: true, EvolveSchema: m.WithSchemaEvolution, Query: rows.Query}
	overwrites := m.Mode == wire.WriteOverwrite || m.Mode == wire.WriteOverwritePartitions
	settings, err := r.optionSettings(m.Options, overwrites, "writeTo")
	switch {
	case err != nil:
	case m.Mode == wire.WriteOverwritePartitions:
		n.Overwrite, settings[sparksql.OverwriteModeSetting] = true, "dynamic"
	case m.Mode == wire.WriteOverwrite:
		n.ReplaceWhere, err = r.frames.Expr(m.OverwriteCondition, frames.Input{Frame: rows})
	}
	if err != nil {
		return err
	}
	return r.runWithSettings(n, settings)
}

func (r *request) createByWriter(name syntax.Name, rows *frames.Frame, m *wire.WriteV2) error {
	options, properties := newIOOptions(m.Options), maps.Clone(m.TableProperties)
	options.discard("mergeSchema overwriteSchema") // The table gets the new schema anyway.
	path, comment := cmp.Or(options.take("path"), properties["location"]), properties["comment"]
	delete(properties, "location")
	delete(properties, "comment")
	n := &syntax.CreateTable{
		Table: name, Replace: m.Mode != wire.WriteCreate, MustExist: m.Mode == wire.WriteReplace,
		Using: syntax.Ident{Name: m.Provider}, Location: optionalLiteral(path), Comment: optionalLiteral(comment),
		Options: propertyList(options), Properties: propertyList(properties),
		ClusterBy: syntax.NewName(m.ClusteringColumns...), Query: rows.Query,
	}
	for _, x := range m.PartitioningColumns {
		if x.UnresolvedAttribute == nil {
			return wire.Unsupported("partitions by a transform such as days or bucket", "compute a column for them")
		}
		by, err := frames.ColumnName(x.UnresolvedAttribute.UnparsedIdentifier)
		if err != nil {
			return err
		}
		n.PartitionBy = append(n.PartitionBy, syntax.NewName(by.String())...)
	}
	return r.createTable(n)
}
