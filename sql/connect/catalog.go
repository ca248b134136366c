package connect

import (
	"cmp"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
	"github.com/weirstream/weir/sql/resolve"
)

// sessionCatalog is Spark's name for the lake.
const sessionCatalog = "spark_catalog"

// The rows of spark.catalog. The client reads their columns by position.
type (
	catalogEntry  struct{ Name, Description *string }
	databaseEntry struct{ Name, Catalog, Description, Location string }
	// An objectEntry is a table with its type, or a function with its class.
	objectEntry struct {
		Name              string
		Catalog           *string
		Namespace         []string
		Description, Kind *string
		Temporary         bool
	}
	columnEntry struct {
		Name                                 string
		Description                          *string
		Type                                 string
		Nullable, Partition, Bucket, Cluster bool
	}
)

// catalogCall is a method of spark.catalog.
func (r *request) catalogCall(m *wire.Catalog) (*column.Batch, error) {
	switch {
	case m.CurrentCatalog != nil:
		return valueResult(sessionCatalog, nil)
	case m.SetCurrentCatalog != nil && syntax.IsSessionCatalog(m.SetCurrentCatalog.CatalogName):
		return noResult(nil)
	case m.SetCurrentCatalog != nil:
		return nil, wire.Unsupported("other catalogs than "+sessionCatalog, wire.UseSpark)
	case m.ListCatalogs != nil && matchesPattern(m.ListCatalogs.Pattern, sessionCatalog):
		return resultOf([]catalogEntry{{Name: new(sessionCatalog)}}, nil)
	case m.ListCatalogs != nil:
		return resultOf[catalogEntry](nil, nil)
	case m.CurrentDatabase != nil:
		return valueResult(r.currentDatabase(), nil)
	case m.SetCurrentDatabase != nil:
		return r.Collect(&syntax.Use{Database: databaseNamed(m.SetCurrentDatabase.DBName)[0]})
	case m.ListDatabases != nil:
		return resultOf(r.listDatabases(m.ListDatabases.Pattern))
	case m.GetDatabase != nil:
		d, err := r.describeDatabase(m.GetDatabase.DBName)
		return resultOf([]databaseEntry{d}, err)
	case m.DatabaseExists != nil:
		names, err := r.listedNames(&syntax.Show{What: "DATABASES"})
		return valueResult(column.ContainsFold(names, databaseNamed(m.DatabaseExists.DBName).String()), err)
	case m.CreateDatabase != nil:
		d := m.CreateDatabase
		return r.Collect(&syntax.CreateDatabase{Database: databaseNamed(d.DBName)[0], IfNotExists: d.IfNotExists})
	case m.DropDatabase != nil:
		d := m.DropDatabase
		name := databaseNamed(d.DBName)
		return noResult(r.drop(&syntax.Drop{Kind: "DATABASE", Name: name, IfExists: d.IfExists, Cascade: d.Cascade}))
	case m.ListTables != nil:
		return resultOf(r.listTables("TABLES", m.ListTables))
	case m.ListViews != nil:
		return resultOf(r.listTables("VIEWS", m.ListViews))
	case m.ListFunctions != nil:
		return resultOf(r.listFunctions(m.ListFunctions))
	case m.FunctionExists != nil:
		found, err := r.findFunction(m.FunctionExists)
		return valueResult(len(found) > 0, err)
	case m.GetFunction != nil:
		found, err := r.findFunction(m.GetFunction)
		if len(found) == 0 {
			err = cmp.Or(err, wire.Analysisf("UNRESOLVED_ROUTINE", "there is no function %s", m.GetFunction.FunctionName))
		}
		return resultOf(found, err)
	case m.DropTempView != nil:
		return valueResult(r.dropTempView(syntax.NewName(m.DropTempView.ViewName)))
	case m.DropGlobalTempView != nil:
		return valueResult(r.dropTempView(syntax.NewName(globalTemp, m.DropGlobalTempView.ViewName)))
	case m.ClearCache != nil:
		return noResult(r.cacheStatement(&syntax.Cache{}, nil))
	case m.RefreshByPath != nil:
		at, err := r.location(m.RefreshByPath.Path)
		if err == nil {
			r.invalidate(at)
		}
		return noResult(err)
	case m.CreateTable != nil:
		return noResult(r.createCatalogTable(m.CreateTable))
	case m.TableExists != nil, m.GetTable != nil, m.ListColumns != nil:
		return r.inspectTable(m)
	case m.IsCached != nil, m.CacheTable != nil, m.UncacheTable != nil:
		return r.cacheCall(m)
	}
	return r.tableCall(m)
}

// tableCall is a method of spark.catalog that is a statement about one table.
func (r *request) tableCall(m *wire.Catalog) (_ *column.Batch, err error) {
	var table string
	var n syntax.Statement
	switch {
	case m.DropTable != nil:
		table, n = m.DropTable.TableName, &syntax.Drop{Kind: "TABLE", IfExists: m.DropTable.IfExists}
	case m.DropView != nil:
		table, n = m.DropView.ViewName, &syntax.Drop{Kind: "VIEW", IfExists: m.DropView.IfExists}
	case m.TruncateTable != nil:
		table, n = m.TruncateTable.TableName, &syntax.Truncate{}
	case m.RefreshTable != nil:
		table, n = m.RefreshTable.TableName, &syntax.Refresh{}
	case m.AnalyzeTable != nil:
		table, n = m.AnalyzeTable.TableName, &syntax.Refresh{Analyze: true}
	case m.RecoverPartitions != nil:
		table, n = m.RecoverPartitions.TableName, &syntax.AlterTable{Change: &syntax.RepairPartitions{Mode: "ADD"}}
	case m.ListPartitions != nil:
		table, n = m.ListPartitions.TableName, &syntax.Show{What: "PARTITIONS"}
	case m.GetTableProperties != nil:
		table, n = m.GetTableProperties.TableName, &syntax.Show{What: "TBLPROPERTIES"}
	case m.GetCreateTableString != nil:
		table, n = m.GetCreateTableString.TableName, &syntax.Show{What: "CREATE TABLE"}
	default:
		return nil, errNoPlan
	}
	subject, _ := subjectOf(n)
	if *subject, err = r.tableNamed(table); err != nil {
		return nil, err
	}
	rows, err := r.statementRows(n)
	if err == nil && m.ListPartitions != nil && len(rows.Columns) > 1 {
		return nil, wire.Unsupported("listPartitions of a Delta table", "use SHOW PARTITIONS")
	}
	return rows, err
}

func (r *request) cacheCall(m *wire.Catalog) (*column.Batch, error) {
	caching := cmp.Or(m.CacheTable, &wire.CacheTable{})
	name, err := r.tableNamed(cmp.Or(m.IsCached, m.UncacheTable, &wire.TableName{TableName: caching.TableName}).TableName)
	switch {
	case err != nil:
		return nil, err
	case m.IsCached != nil:
		key, err := r.cacheKeyOf(name)
		return valueResult(r.views.caches[key] != nil, err)
	case m.UncacheTable != nil:
		return noResult(r.cacheStatement(&syntax.Cache{Verb: "UNCACHE TABLE", Table: name}, nil))
	}
	return noResult(r.cacheStatement(&syntax.Cache{Verb: "CACHE TABLE", Table: name}, caching.StorageLevel))
}

func (r *request) dropTempView(name syntax.Name) (existed bool, err error) {
	if !r.sql.IsTemporary(name) {
		return false, nil
	}
	return true, r.runCommand(&syntax.Drop{Kind: "VIEW", Name: name})
}

// matchesPattern is true for a nil pattern. In a pattern, * stands for any text, and | separates alternatives.
func matchesPattern(pattern *string, name string) bool {
	return pattern == nil || slices.ContainsFunc(strings.Split(strings.TrimSpace(*pattern), "|"), func(one string) bool {
		matches, _ := regexp.MatchString("(?i)^"+strings.ReplaceAll(one, "*", ".*")+"$", name) // Spark skips a bad one.
		return matches
	})
}

// listedNames returns the first column of a SHOW.
func (r *request) listedNames(n *syntax.Show) (names []string, err error) {
	rows, err := r.Collect(n)
	for i := 0; err == nil && i < rows.Len; i++ {
		names = append(names, rows.Columns[0].StringAt(i))
	}
	return names, err
}

// databaseNamed returns a name of one part.
func databaseNamed(text string) syntax.Name {
	name, _ := parseDottedName(text)
	if len(name) == 1 || len(name) == 2 && syntax.IsSessionCatalog(name[0].Name) {
		return name[len(name)-1:]
	}
	return syntax.NewName(text)
}

func (r *request) describeDatabase(name string) (databaseEntry, error) {
	rows, err := r.Collect(&syntax.Describe{What: "DATABASE", Name: databaseNamed(name)})
	if err != nil {
		return databaseEntry{}, err
	}
	facts := map[string]string{}
	for i := range rows.Len {
		facts[rows.Columns[0].StringAt(i)] = rows.Columns[1].StringAt(i)
	}
	d := databaseEntry{Name: facts["Namespace Name"], Catalog: sessionCatalog, Location: facts["Location"]}
	if d.Name == catalog.Default {
		d.Description = "default database"
	}
	return d, nil
}

func (r *request) listDatabases(pattern *string) (all []databaseEntry, err error) {
	names, err := r.listedNames(&syntax.Show{What: "DATABASES"})
	for _, name := range names {
		if !matchesPattern(pattern, name) {
			continue
		}
		d, err := r.describeDatabase(name)
		if errors.As(err, new(*catalog.DeniedError)) { // The user has grants only on some of its tables.
			d = databaseEntry{Name: name, Catalog: sessionCatalog}
		} else if err != nil {
			return nil, err
		}
		all = append(all, d)
	}
	return all, err
}

// tableNames returns the TABLES or VIEWS of a database with that database, and then the temporary views.
func (r *request) tableNames(what string, m *wire.Listing) (all []syntax.Name, err error) {
	database := databaseNamed(cmp.Or(m.DBName, r.currentDatabase()))
	stored, err := r.listedNames(&syntax.Show{What: what, Name: database})
	for _, name := range stored {
		all = append(all, syntax.NewName(stmt.InCatalog(strings.Split(name, "."))))
	}
	for _, name := range r.sql.TemporaryViews() {
		if !hasAnyPrefix(name, ownPrefix, globalTemp+".") {
			all = append(all, syntax.NewName(name))
		}
	}
	return slices.DeleteFunc(all, func(n syntax.Name) bool { return !matchesPattern(m.Pattern, n[len(n)-1].Name) }), err
}

// listTables lists a table that cannot be opened without its type, as Spark does.
func (r *request) listTables(what string, m *wire.Listing) (all []objectEntry, err error) {
	names, err := r.tableNames(what, m)
	for _, name := range names {
		entry, err := r.tableEntry(name)
		if err != nil {
			entry = objectEntry{Name: name[1].Name, Catalog: new(sessionCatalog), Namespace: name[:1].Parts()}
		}
		all = append(all, entry)
	}
	return all, cmp.Or(err, r.ctx.Err())
}

func (r *request) tableEntry(name syntax.Name) (objectEntry, error) {
	if parts, last := name.Parts(), len(name)-1; r.sql.IsTemporary(name) {
		return objectEntry{Name: parts[last], Namespace: parts[:last], Kind: new("TEMPORARY"), Temporary: true}, nil
	}
	info, err := r.existingTable(name)
	if err != nil {
		return objectEntry{}, err
	}
	marked, err := r.isExternalFolder(name)
	kind := "MANAGED"
	if info.Format == "" {
		kind = "VIEW"
	} else if info.External || marked {
		kind = "EXTERNAL"
	}
	return objectEntry{
		Name: info.Name, Catalog: new(sessionCatalog), Namespace: []string{info.Database},
		Description: nullIfEmpty(info.Comment), Kind: &kind,
	}, err
}

// inspectTable is tableExists, getTable or listColumns.
func (r *request) inspectTable(m *wire.Catalog) (*column.Batch, error) {
	table := cmp.Or(m.TableExists, m.GetTable, m.ListColumns)
	name, err := r.tableNamed(table.TableName)
	if table.DBName != "" {
		name, err = syntax.NewName(table.DBName, table.TableName), nil
	}
	switch {
	case err != nil:
		return nil, err
	case m.ListColumns != nil:
		return resultOf(r.listColumns(name))
	case m.GetTable != nil:
		entry, err := r.tableEntry(name)
		return resultOf([]objectEntry{entry}, err)
	case r.sql.IsTemporary(name):
		return valueResult(true, nil)
	}
	info, err := r.lookupTable(name)
	return valueResult(info != nil, err)
}

func (r *request) listColumns(name syntax.Name) (all []columnEntry, err error) {
	info := &sql.TableInfo{}
	if r.sql.IsTemporary(name) {
		info.Columns, err = r.queryFields(sqltext.SelectAll(&syntax.TableName{Name: name}))
	} else {
		info, err = r.existingTable(name)
	}
	if err != nil {
		return nil, err
	}
	for _, f := range info.Columns {
		all = append(all, columnEntry{
			Name: f.Name, Description: nullIfEmpty(coldef.Metadata(f, "comment")), Type: coldef.TypeText(f),
			Nullable: f.Nullable, Partition: column.ContainsFold(info.PartitionBy, f.Name),
			Cluster: column.ContainsFold(info.ClusterBy, f.Name),
		})
	}
	return all, nil
}

func (r *request) queryFields(q *syntax.Query) (fields []column.Field, err error) {
	o, err := r.Resolver()
	if err != nil {
		return nil, err
	}
	resolved, err := resolve.Query(q, o)
	if err != nil {
		return nil, err
	}
	for _, c := range resolved.Items {
		fields = append(fields, c.Field())
	}
	return fields, nil
}

func (r *request) listFunctions(m *wire.Listing) (all []objectEntry, err error) {
	database := databaseNamed(cmp.Or(m.DBName, r.currentDatabase()))
	names, err := r.listedNames(&syntax.Show{What: "USER FUNCTIONS", Name: database})
	if err != nil {
		return nil, err
	}
	o, err := r.Resolver()
	names = slices.Concat(names, dialect.FunctionNames(), slices.Collect(maps.Keys(o.Scope.Functions)))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		entry := objectEntry{Name: name, Temporary: true}
		if in, stored, ok := strings.Cut(name, "."); ok {
			entry = objectEntry{Name: stored, Catalog: new(sessionCatalog), Namespace: []string{in}}
		}
		if !strings.HasPrefix(name, ownPrefix) && matchesPattern(m.Pattern, entry.Name) {
			all = append(all, entry)
		}
	}
	return all, err
}

func (r *request) findFunction(m *wire.FunctionInDatabase) ([]objectEntry, error) {
	name, err := parseTableName(m.FunctionName)
	if err != nil {
		return nil, err
	}
	last := len(name) - 1
	database := cmp.Or(m.DBName, name[:last].String())
	all, err := r.listFunctions(&wire.Listing{DBName: database})
	return slices.DeleteFunc(all, func(f objectEntry) bool {
		return !strings.EqualFold(f.Name, name[last].Name) || f.Temporary && database != ""
	}), err
}

// shownColumns has Spark's name for the one column of some kinds of SHOW.
var shownColumns = map[string]string{"DATABASES": "namespace", "CREATE TABLE": "createtab_stmt"}

// showStatement is SHOW, with Spark's columns.
func (r *request) showStatement(n *syntax.Show) (*column.Batch, error) {
	renamed := func(b *column.Batch, i int, name string) *column.Batch {
		if b != nil && name != "" {
			b.Schema.Fields[i].Name = name
		}
		return b
	}
	if n.What != "TABLES" && n.What != "VIEWS" {
		b, err := r.Collect(n)
		return renamed(b, 0, shownColumns[n.What]), err
	}
	listing := &wire.Listing{DBName: n.Name.String()}
	if n.Like != nil {
		listing.Pattern = &n.Like.Value
	}
	type row struct {
		Namespace, Name string
		Temporary       bool `delta:"isTemporary"`
	}
	var rows []row
	names, err := r.tableNames(n.What, listing)
	for _, name := range names {
		rows = append(rows, row{name[:len(name)-1].String(), name[len(name)-1].Name, r.sql.IsTemporary(name)})
	}
	b, err := resultOf(rows, err)
	return renamed(b, 1, map[string]string{"TABLES": "tableName", "VIEWS": "viewName"}[n.What]), err
}
