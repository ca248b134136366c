package connect

import (
	"cmp"
	"errors"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/resolve"
)

// read is spark.read.load.
func (r *request) read(m *wire.DataSource, plan *wire.RelationCommon) (*frames.Source, error) {
	format, paths := r.sourceFormat(m.Format), m.Paths
	if !slices.Contains(batchFormats, format) {
		return nil, wire.Unsupported("reading the format "+format+" in batch", wire.UseSpark)
	}
	o, err := r.readerOptions("read", format, m.Options)
	if err != nil {
		return nil, err
	}
	if m.SourceName != "" || m.Predicates != nil && format != "jdbc" {
		return nil, wire.Unsupported("a source's name or predicates in this reader", "leave them out")
	}
	if at := o.take("path"); at != "" && paths != nil {
		return nil, errTwoPaths
	} else if paths == nil {
		paths = []string{at}
	}
	switch format {
	case "delta":
		return r.readDelta(paths, m.Schema, o)
	case "jdbc":
		return r.readJDBC(m, o)
	case "kafka":
		return r.readKafka(m, o)
	}
	if plan != nil && plan.PlanID != nil {
		engine, id := r.sql, strconv.FormatInt(*plan.PlanID, 10)
		o["snapshot"], r.lifetimes.objects[snapshotPrefix+id] = id, func() { engine.DropSnapshot(id) }
	}
	return r.readFiles(format, paths, m.Schema, o)
}

var batchFormats = []string{"delta", "parquet", "csv", "json", "text", "jdbc", "kafka"}

var errTwoPaths = wire.Errorf(wire.IllegalArgumentException, "", "the path is given twice: remove the option path")

var pathVersion = regexp.MustCompile(`^(.+)@[vV](\d+)$`)

func (r *request) readDelta(paths []string, schema string, o ioOptions) (*frames.Source, error) {
	if len(paths) > 1 || schema != "" {
		return nil, wire.Unsupported("a schema or several paths for a Delta table", "load its folder, and select from it")
	}
	name, err := r.tableAt(paths[0])
	if err != nil {
		return nil, err
	}
	switch found, err := r.findTable(&syntax.TableName{Name: name}); {
	case err != nil:
		return nil, err
	case found == nil && pathVersion.MatchString(paths[0]) && o["versionasof"] == "":
		m := pathVersion.FindStringSubmatch(paths[0])
		o["versionasof"] = m[2]
		return r.readDelta(m[1:2], schema, o)
	case found == nil && strings.Contains(path.Base(paths[0]), "="):
		return nil, wire.Analysisf("PATH_NOT_FOUND",
			"Path does not exist: %s, or it is a partition: load the table's folder, and filter it", paths[0])
	case found == nil:
		return nil, wire.Analysisf("PATH_NOT_FOUND", "Path does not exist: %s, or it is not a Delta table", paths[0])
	}
	table, err := versionedTable(name, o)
	return &frames.Source{Table: table}, err
}

// findTable returns nil if there is no such table or view.
func (r *request) findTable(table syntax.Table) (*resolve.Table, error) {
	names, err := r.Resolver()
	if err != nil {
		return nil, err
	}
	found, err := names.Table(table)
	if errors.As(err, new(*sql.NoTableError)) {
		return nil, nil
	}
	return found, err
}

// readTable is spark.read.table.
func (r *request) readTable(m *wire.NamedTable) (*frames.Source, error) {
	name, err := r.tableNamed(m.UnparsedIdentifier)
	if err != nil {
		return nil, err
	}
	source := &frames.Source{Qualifier: name.Parts()}
	if len(name) == 1 {
		names, err := r.Resolver()
		if err != nil {
			return nil, err
		}
		source.Qualifier = slices.Insert(source.Qualifier, 0, cmp.Or(names.Session["current_database"], catalog.Default))
	}
	o, err := r.readerOptions("read", "table", m.Options)
	if err == nil {
		source.Table, err = versionedTable(name, o)
	}
	return source, err
}

// versionedTable applies the options for time travel and for the change feed.
func versionedTable(name syntax.Name, o ioOptions) (syntax.Table, error) {
	o["readchangefeed"] = cmp.Or(o.take("readChangeFeed"), o.take("readChangeData"))
	feed, err := o.flag("readChangeFeed")
	bound := func(version, time string) *syntax.AsOf {
		switch v, t := o.take(version), o.take(time); {
		case v != "" && t != "":
			err = wire.Errorf(wire.IllegalArgumentException, "", "set either %s or %s, not both", version, time)
		case v != "":
			return &syntax.AsOf{Kind: "VERSION", Value: sqltext.StringNode(v)}
		case t != "":
			return &syntax.AsOf{Kind: "TIMESTAMP", Value: sqltext.StringNode(strings.Trim(t, "'"))}
		}
		return nil
	}
	if !feed {
		table := &syntax.TableName{Name: name, AsOf: bound("versionAsOf", "timestampAsOf")}
		return table, cmp.Or(err, o.refuseRest("reading a table"))
	}
	first, last := bound("startingVersion", "startingTimestamp"), bound("endingVersion", "endingTimestamp")
	if first == nil {
		return nil, cmp.Or(err, wire.Analysisf("DELTA_NO_START_FOR_CDC_READ", "set startingVersion or startingTimestamp"))
	}
	args := []syntax.Expr{sqltext.StringNode(nameText(name)), first.Value}
	if last != nil {
		args = append(args, last.Value)
	}
	changes := &syntax.Call{Name: syntax.Name{{Name: "table_changes"}}, Args: args}
	return &syntax.TableFunc{Call: changes}, cmp.Or(err, o.refuseRest("reading a change feed"))
}
