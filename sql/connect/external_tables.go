package connect

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// In Spark, a name never owns the files that were written to a path. In the lake, each folder has a name by itself:
//
//	df.write.format("delta").save("LAKE/gold/t")
//	spark.sql("DROP TABLE IF EXISTS gold.t")  # This must not take the rows.
//	spark.sql("CREATE TABLE gold.t USING DELTA LOCATION 'LAKE/gold/t'")
//
// So such a folder is marked as external, and scripts neither drop nor move it.

// folderName returns the name that a location has by being in the lake, or nil.
func (r *request) folderName(at string) syntax.Name {
	lake, _ := r.lakeFolder()
	rest, inside := strings.CutPrefix(catalog.Canonical(at), lake+"/")
	switch parts := strings.Split(rest, "/"); {
	case !inside || !isTableFolder(parts):
		return nil
	case len(parts) > 1:
		return syntax.NewName(parts...)
	}
	return syntax.NewName(catalog.Default, rest)
}

// newFolderOf returns the name of the lake's folder in which a statement will create a Delta table by a path, or nil.
func (r *request) newFolderOf(statement syntax.Statement) (name syntax.Name, err error) {
	if clone, ok := statement.(*syntax.Clone); ok {
		statement = clone.Target
	}
	switch n := statement.(type) {
	case *syntax.Convert:
		if at := n.Table[len(n.Table)-1].Name; strings.Contains(at, "/") {
			name = r.folderName(at)
		}
	case *syntax.CreateTable:
		switch {
		case !strings.EqualFold(cmp.Or(n.Using.Name, "delta"), "delta"):
		case n.Location != nil:
			name = r.folderName(n.Location.Value)
		case isDeltaPath(n.Table):
			name = r.folderName(n.Table[1].Name)
		case slices.Contains(r.namedByPath, sqltext.NameKey(n.Table)):
			name = n.Table
		}
	}
	if name == nil {
		return nil, nil
	}
	if old, err := r.lookupTable(name); err != nil || old != nil {
		return nil, err
	}
	return name, nil
}

// markSink marks the folder of a table that a stream will create by a path.
func (r *request) markSink(table syntax.Name) error {
	name, err := r.newFolderOf(&syntax.CreateTable{Table: table})
	if name == nil {
		return err
	}
	return r.sql.MarkExternal(r.ctx, name)
}

// isExternalFolder reports whether a table is external, although its folder gives it its name.
func (r *request) isExternalFolder(name syntax.Name) (bool, error) {
	if r.sql.IsTemporary(name) || isDeltaPath(name) {
		return false, nil
	}
	return r.sql.IsMarkedExternal(r.ctx, name)
}

// drop is DROP.
func (r *request) drop(n *syntax.Drop) error {
	var tables []syntax.Name
	if n.Kind == "TABLE" {
		tables = append(tables, n.Name)
	} else if n.Kind == "DATABASE" && n.Cascade {
		all, err := r.tableNames("TABLES", &wire.Listing{DBName: n.Name.String()})
		if err != nil && classify(err).Exception != wire.AnalysisException {
			return err
		}
		tables = slices.DeleteFunc(all, r.sql.IsTemporary)
	}
	var others []syntax.Name
	for _, name := range tables {
		switch stays, err := r.isExternalFolder(name); {
		case err != nil:
			return err
		case stays:
			r.server.Log.Warn("DROP keeps the files of an external table, and in the lake they keep its name: "+
				"weir sql drops both", "table", name.String())
		default:
			others = append(others, name)
		}
	}
	if n.Kind != "TABLE" && len(others) == len(tables) {
		return r.runCommand(n)
	}
	for _, name := range others {
		one := &syntax.Drop{Kind: "TABLE", Name: name, IfExists: n.IfExists}
		if info, _ := r.lookupTable(name); info != nil && info.Format == "" { // A damaged table can be dropped too.
			one.Kind = "VIEW"
		}
		if err := r.runCommand(one); err != nil {
			return err
		}
	}
	return nil
}

// checkRename refuses to move the files of an external table.
func (r *request) checkRename(n *syntax.AlterTable) error {
	if _, renames := n.Change.(*syntax.RenameTable); !renames {
		return nil
	}
	if stays, err := r.isExternalFolder(n.Table); !stays {
		return err
	}
	return wire.Unsupported("renaming an external table that has its name from its folder in the lake",
		"create the new name with LOCATION, or let weir sql move the folder")
}

// tableLocation is location for the LOCATION of a table. As in Spark, a relative one is in the working folder for
// Delta, and in the folder of the table's database for other formats.
func (r *request) tableLocation(table syntax.Name, format, given string) (string, error) {
	if strings.EqualFold(cmp.Or(format, "delta"), "delta") || given == "" || path.IsAbs(given) ||
		strings.HasPrefix(given, "file:") || pathScheme.MatchString(given) {
		return r.location(given)
	}
	folder, _ := r.lakeFolder()
	table = r.withDatabase(table)
	if database := table[len(table)-2].Name; !strings.EqualFold(database, catalog.Default) {
		folder += "/" + database
	}
	return r.location(folder + "/" + given)
}
