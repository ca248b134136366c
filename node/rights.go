package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/sql/exec"
)

// flowTables returns the tables that a flow or an SQL job looks into and those that it writes. Its graph does not name
// the first, nor a sink that has a failover or retries.
func flowTables(connectors *spec.Registry, s *jobmanager.Submission) (looks, writes []string, err error) {
	if s.PackHash == "" { // linked into this program
		return nil, nil, nil
	}
	d, err := jobfile.OpenPackToRun(connectors, s.Pack)
	if err != nil || d == nil {
		return nil, nil, err
	}
	plan, err := d.Plan(s.Params)
	if err != nil {
		return nil, nil, err
	}
	ends, err := exec.EndpointsOf(plan, connectors)
	for _, set := range ends.Writes() {
		if set.Kind == spec.LakeTable {
			writes = append(writes, set.Name)
		}
	}
	return ends.Lookups, writes, err
}

// mayTouch refuses a job that reads or writes tables in databases where who asks for it has no right to. Who starts
// one within this process has the lake's files anyway.
func (c *Cluster) mayTouch(ctx context.Context, s *jobmanager.Submission) error {
	asker := c.LakeAccess(ctx).Person
	if asker.Admin {
		return nil
	}
	names, rights, err := c.lakeRoot().grants(ctx)
	if err != nil || len(rights.Databases) == 0 {
		return err
	}
	connectors := c.opts.connectors()
	looks, writes, err := flowTables(connectors, s)
	if err != nil {
		return err
	}
	var checks tableChecks
	may := func(does, path string, need ...catalog.Right) {
		checks.add(func() error { return c.lakeRoot().may(ctx, names, rights, asker, does, path, need) })
	}
	for _, op := range s.Graph.Operators {
		for _, d := range connectors.Datasets(op) {
			switch {
			case d.Kind != spec.LakeTable:
			case op.Kind == dataflow.KindSink:
				may(fmt.Sprintf("operator %q writes", op.Name), d.Name, catalog.Modify)
				writes = slices.DeleteFunc(writes, func(table string) bool { return table == d.Name })
			default:
				may(fmt.Sprintf("operator %q reads", op.Name), d.Name, catalog.Select)
			}
		}
	}
	for _, table := range writes {
		may("the flow writes", table, catalog.Modify)
	}
	for _, table := range looks {
		may("the flow looks into", table, catalog.Select)
	}
	return checks.run()
}

// A lakeRoot is the folder or URL of a lake.
type lakeRoot string

func (c *Cluster) lakeRoot() lakeRoot { return lakeRoot(c.opts.Lake) }

// grants reads who may do what in the lake.
func (l lakeRoot) grants(ctx context.Context) (*catalog.Catalog, *catalog.Rights, error) {
	names, err := catalog.Open(ctx, string(l), clock.Wall())
	if err != nil {
		return nil, nil, api.Wrap(api.Internal, err)
	}
	rights, err := names.Rights(ctx)
	return names, rights, api.Wrap(api.Internal, err)
}

// may returns why somebody may not do something with the table at a path, or nil.
func (l lakeRoot) may(ctx context.Context, names *catalog.Catalog, rights *catalog.Rights, who catalog.Person, does, path string, need []catalog.Right) error {
	table := l.inLake(path)
	if len(table) == 0 {
		return nil
	}
	database, name := catalog.Default, table[len(table)-1]
	if len(table) > 1 {
		database = strings.Join(table[:len(table)-1], ".")
	}
	if strings.Contains(catalog.Top(database), "{") {
		return fmt.Errorf("%s %s: some databases here are open to some alone, so say which one it is, as in bronze.{table}", does, path)
	}
	if !rights.Binds(database) {
		return nil
	}
	// A job makes a folder in the very letters that it names, beside one in others.
	if e, err := names.Table(ctx, database, name); need[0] == catalog.Modify && (errors.Is(err, catalog.ErrNotFound) || err == nil && e.Database != database) {
		need = append(need, catalog.Create)
	}
	if err := rights.May(who, database, need...); err != nil {
		return fmt.Errorf("%s %s: %w", does, strings.Join(table, "."), err)
	}
	return nil
}

// placeOf writes a folder or URL so that equal ones are alike.
func placeOf(at string) string {
	at, _, _ = strings.Cut(at, "?") // options
	if at = strings.TrimPrefix(at, "file://"); strings.Contains(at, "://") {
		return strings.TrimSuffix(at, "/")
	}
	if abs, err := filepath.Abs(at); err == nil {
		at = abs
	}
	return filepath.ToSlash(at)
}

// inLake returns the folders of a table below the lake that a job names by a path, a URL or as SQL does; none
// for one elsewhere.
func (l lakeRoot) inLake(path string) []string {
	at, err := driver.Locate(path, string(l))
	if err != nil {
		return nil // its connector says so
	}
	rest, below := strings.CutPrefix(placeOf(at), placeOf(string(l))+"/")
	if !below {
		return nil
	}
	parts := strings.FieldsFunc(rest, func(r rune) bool { return r == '/' })
	if len(parts) == 1 {
		parts = strings.Split(rest, ".")
	}
	if len(parts) == 2 && (strings.EqualFold(parts[0], catalog.Default) || strings.EqualFold(parts[0], "main")) {
		parts = parts[1:]
	}
	return parts
}
