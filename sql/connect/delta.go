package connect

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// This file turns the methods of DeltaTable into statements.

// changesTable reports whether a relation has an effect.
func changesTable(m *wire.DeltaRelation) bool {
	return m.Scan == nil && m.DescribeHistory == nil && m.DescribeDetail == nil && m.IsDeltaTable == nil
}

// tableOrPath takes a name, or else a path, as the target of DeltaTable.clone may be.
func (r *request) tableOrPath(text string) (syntax.Name, error) {
	if _, err := parseTableName(text); err != nil && strings.Contains(text, "/") {
		return r.tableAt(text)
	}
	return r.tableNamed(text)
}

// deltaTableName returns the name of a Delta table that exists. No temporary view hides it.
func (r *request) deltaTableName(m *wire.DeltaTable) (name syntax.Name, err error) {
	switch {
	case m == nil:
		return nil, wire.Errorf(wire.InvalidPlanInput, "", "the plan lacks a Delta table")
	case m.Path != nil:
		name, err = r.tableAt(m.Path.Path)
	default:
		name, err = r.tableOrPath(m.TableOrViewName)
	}
	if err != nil {
		return nil, err
	}
	name = r.withDatabase(name)
	info, err := r.lookupTable(name)
	if err == nil && (info == nil || info.Format != "delta") {
		err = wire.Analysisf("DELTA_MISSING_DELTA_TABLE", "%s is not a Delta table", sqltext.NameOf(name.Parts()))
	}
	return name, err
}

// deltaSource returns a relation without an effect.
func (r *request) deltaSource(m *wire.DeltaRelation) (*frames.Source, error) {
	if m.IsDeltaTable != nil {
		name, err := r.tableAt(m.IsDeltaTable.Path)
		if err != nil {
			return nil, err
		}
		info, err := r.lookupTable(name)
		return r.resultSource(valueResult(info != nil && info.Format == "delta", err))
	}
	name, err := r.deltaTableName(cmp.Or(m.Scan, m.DescribeHistory, m.DescribeDetail).Table)
	switch {
	case err != nil:
		return nil, err
	case m.DescribeHistory != nil:
		return r.resultSource(r.reportedRows(&syntax.Describe{What: "HISTORY", Name: name}))
	case m.DescribeDetail != nil:
		return r.resultSource(r.reportedRows(&syntax.Describe{What: "DETAIL", Name: name}))
	}
	return &frames.Source{Table: &syntax.TableName{Name: name}, Qualifier: name.Parts()}, nil
}

// resultSource stores equal rows once.
func (r *request) resultSource(rows *column.Batch, err error) (*frames.Source, error) {
	relation, err := commandResult(rows, err)
	if err != nil {
		return nil, err
	}
	return r.local(relation.LocalRelation)
}

// deltaChange runs a relation with an effect, and returns its metrics.
func (r *request) deltaChange(m *wire.DeltaRelation) (_ *column.Batch, err error) {
	var statement syntax.Statement
	switch {
	case m.MergeIntoTable != nil:
		statement, err = r.mergeStatement(m.MergeIntoTable)
	case m.UpdateTable != nil:
		statement, err = r.updateStatement(m.UpdateTable)
	case m.DeleteFromTable != nil:
		statement, err = r.deleteStatement(m.DeleteFromTable)
	case m.OptimizeTable != nil:
		statement, err = r.optimizeStatement(m.OptimizeTable)
	case m.RestoreTable != nil:
		n := &syntax.Restore{To: versionOrTime(m.RestoreTable.Version, m.RestoreTable.Timestamp)}
		n.Table, err = r.deltaTableName(m.RestoreTable.Table)
		statement = n
	case m.ConvertToDelta != nil:
		return valueResult(r.convertToDelta(m.ConvertToDelta))
	default:
		err = errNoPlan
	}
	if err != nil {
		return nil, err
	}
	return r.reportedRows(statement)
}

func versionOrTime[N int32 | int64](version *N, timestamp string) *syntax.AsOf {
	if version != nil {
		return &syntax.AsOf{Kind: "VERSION", Value: sqltext.StringNode(fmt.Sprint(*version))}
	}
	return &syntax.AsOf{Kind: "TIMESTAMP", Value: sqltext.StringNode(timestamp)}
}

func (r *request) optimizeStatement(m *wire.DeltaOptimize) (_ syntax.Statement, err error) {
	n := &syntax.Optimize{ZOrder: syntax.NewName(m.ZOrderColumns...)}
	for _, text := range m.PartitionFilters {
		filter, err := syntax.ParseExpr(text, syntax.Spark)
		if err != nil {
			return nil, err
		}
		if n.Where != nil {
			filter = &syntax.Binary{Op: "AND", Left: n.Where, Right: filter}
		}
		n.Where = filter
	}
	n.Table, err = r.deltaTableName(m.Table)
	return n, err
}

// convertToDelta returns the name of the new table.
func (r *request) convertToDelta(m *wire.DeltaConvert) (string, error) {
	name, err := r.tableNamed(m.Identifier)
	n := &syntax.Convert{Table: name}
	switch {
	case err != nil:
	case m.PartitionSchemaStruct != nil:
		n.PartitionBy, err = schemaDefinitions(m.PartitionSchemaStruct)
	case m.PartitionSchemaString != "":
		n.PartitionBy, err = syntax.ParseColumns(m.PartitionSchemaString, syntax.Spark)
	}
	if err != nil {
		return "", err
	}
	if last := name[len(name)-1].Name; strings.Contains(last, "/") {
		name = syntax.NewName("delta", last)
	}
	return sqltext.NameOf(name.Parts()), r.runCommand(n)
}

func (r *request) deltaCommand(m *wire.DeltaCommand) error {
	on := func(table *wire.DeltaTable, statement syntax.Statement) (err error) {
		subject, _ := subjectOf(statement)
		if *subject, err = r.deltaTableName(table); err != nil {
			return err
		}
		return r.runCommand(statement)
	}
	set := func(table *wire.DeltaTable, properties map[string]string) error {
		return on(table, &syntax.AlterTable{Change: &syntax.SetProperties{Properties: propertyList(properties)}})
	}
	switch upgrade, feature := m.UpgradeTableProtocol, m.AddFeatureSupport; {
	case m.CreateDeltaTable != nil:
		return r.buildDeltaTable(m.CreateDeltaTable)
	case m.CloneTable != nil:
		return r.cloneTable(m.CloneTable)
	case m.VacuumTable != nil:
		n := &syntax.Vacuum{}
		if hours := m.VacuumTable.RetentionHours; hours != nil {
			n.Hours = sqltext.StringNode(strconv.FormatFloat(*hours, 'f', -1, 64))
		}
		return on(m.VacuumTable.Table, n)
	case m.Generate != nil && strings.EqualFold(m.Generate.Mode, "symlink_format_manifest"):
		return on(m.Generate.Table, &syntax.GenerateManifest{})
	case m.Generate != nil:
		return wire.Errorf(wire.IllegalArgumentException, "DELTA_MODE_NOT_SUPPORTED",
			"generate has no mode %q: use symlink_format_manifest", m.Generate.Mode)
	case upgrade != nil:
		return set(upgrade.Table, protocolFeatures(int(upgrade.ReaderVersion), int(upgrade.WriterVersion)))
	case feature != nil:
		return set(feature.Table, map[string]string{"delta.feature." + feature.FeatureName: "supported"})
	}
	return errNoPlan
}

// protocolFeatures returns the properties for the features that a protocol implies, because the engine gives a table
// the lowest protocol that has its features. Writer version 7 implies none.
func protocolFeatures(reader, writer int) map[string]string {
	properties := map[string]string{"delta.minWriterVersion": strconv.Itoa(writer)}
	for feature, since := range map[string][2]int{
		"appendOnly": {1, 2}, "invariants": {1, 2}, "checkConstraints": {1, 3}, "changeDataFeed": {1, 4},
		"generatedColumns": {1, 4}, "columnMapping": {2, 5}, "identityColumns": {1, 6},
	} {
		if reader >= since[0] && writer >= since[1] && writer < 7 {
			properties["delta.feature."+feature] = "supported"
		}
	}
	return properties
}

func (r *request) cloneTable(m *wire.DeltaClone) (err error) {
	target := &syntax.CreateTable{Replace: m.Replace, Properties: propertyList(m.Properties)}
	n := &syntax.Clone{Target: target, Shallow: m.IsShallow}
	if m.Version != nil || m.Timestamp != "" {
		n.AsOf = versionOrTime(m.Version, m.Timestamp)
	}
	if n.Source, err = r.deltaTableName(m.Table); err != nil {
		return err
	}
	if target.Table, err = r.tableOrPath(m.Target); err != nil {
		return err
	}
	return r.runCommand(n)
}

// buildDeltaTable is DeltaTableBuilder.execute.
func (r *request) buildDeltaTable(m *wire.DeltaCreate) (err error) {
	n := &syntax.CreateTable{
		IfNotExists: m.Mode == wire.TableCreateIfNotExists, MustExist: m.Mode == wire.TableReplace,
		Replace:     m.Mode == wire.TableReplace || m.Mode == wire.TableCreateOrReplace,
		PartitionBy: syntax.NewName(m.PartitioningColumns...), ClusterBy: syntax.NewName(m.ClusteringColumns...),
		Comment: optionalLiteral(m.Comment), Properties: propertyList(m.Properties),
	}
	for _, c := range m.Columns {
		def, err := builderColumn(c)
		if err != nil {
			return err
		}
		n.Columns = append(n.Columns, def)
	}
	switch {
	case m.TableName != "":
		n.Location = optionalLiteral(m.Location)
		n.Table, err = r.tableNamed(m.TableName)
	case m.Location != "":
		n.Table, err = r.tableAt(m.Location)
	default:
		err = wire.Analysisf("DELTA_CREATE_TABLE_MISSING_TABLE_NAME_OR_LOCATION", "call tableName or location")
	}
	if err != nil {
		return err
	}
	return r.createTable(n)
}

func builderColumn(m *wire.DeltaColumn) (_ *syntax.ColumnDef, err error) {
	def := &syntax.ColumnDef{Name: syntax.NewName(m.Name)[0], NotNull: !m.Nullable, Comment: optionalLiteral(m.Comment)}
	if id := m.IdentityInfo; id != nil {
		def.Identity = &syntax.Identity{Always: !id.AllowExplicitInsert, Start: id.Start, Step: id.Step}
	}
	if m.GeneratedAlwaysAs != "" {
		if def.Generated, err = syntax.ParseExpr(m.GeneratedAlwaysAs, syntax.Spark); err != nil {
			return nil, err
		}
	}
	if m.DataType != nil && m.DataType.Unparsed != nil { // This keeps the length of a VARCHAR.
		def.Type, err = syntax.ParseType(m.DataType.Unparsed.DataTypeString, syntax.Spark)
		return def, err
	}
	t, err := frames.Type(m.DataType)
	if err != nil {
		return nil, err
	}
	def.Type = sqltext.TypeNode(t)
	return def, nil
}
