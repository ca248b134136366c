package streaming

import (
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// lookupOptions are those of a table that only a lookup join reads.
type lookupOptions struct {
	keep      time.Duration
	parameter string // makes a table of the connector http a service that is asked for each key
	table     string // of a jdbc table, whose database is queried for each key
}

func (e *endpoint) readLookup(t *table) {
	if t.connector == "jdbc" {
		e.readJDBCCache()
		return
	}
	if t.flavor.connector == "postgres" || t.flavor.connector == "mysql" { // a join reads these tables as streams
		e.ignore("lookup.cache.ttl")
	}
	e.lookup.keep = e.duration("lookup.cache.ttl", time.Minute)
	if t.connector == "http" {
		e.lookup.parameter = e.text("lookup.parameter", "")
	}
}

// scannedBy returns the table whose scan a node is, and how it is read.
func (c *compiler) scannedBy(n *plan.Node) (*table, *scanned) {
	for _, o := range c.objects {
		if o.table == nil {
			continue
		}
		for _, s := range o.table.scans {
			if s.scan == n {
				return o.table, s
			}
		}
	}
	return nil, nil
}

// tableAsOf is builder.asOf. It replaces the scan below the filters and projections of a table where a join needs that.
func (c *compiler) tableAsOf(at syntax.Node, n *plan.Node, lookup bool) *plan.Node {
	switch op := n.Op.(type) {
	case plan.Project, plan.Filter:
		copied := c.add(at, op, c.tableAsOf(at, n.Inputs[0], lookup))
		if view, ok := c.job.ViewRows[n]; ok {
			c.job.ViewRows[copied] = view
		}
		return copied
	case plan.Scan:
		t, s := c.scannedBy(n)
		if !lookup && t != nil && t.Key != nil && n.Mode == plan.Append { // each row is a version of its key
			return c.add(at, plan.Normalize{Key: t.Key}, n)
		}
		if !lookup {
			return n
		}
		if asked, ok := c.lookupTable(at, op, s); ok {
			return c.withComputedTime(at, op, c.add(at, asked))
		}
	}
	if lookup {
		c.checkEnds(at, n, map[*plan.Node]bool{})
	}
	return n
}

// withComputedTime adds to the rows of a lookup table the event time that its scan would have computed.
func (c *compiler) withComputedTime(at syntax.Node, scan plan.Scan, rows *plan.Node) *plan.Node {
	if scan.Time == nil || scan.Time.Value == nil {
		return rows
	}
	p := plan.Project{Columns: []plan.Column{{Name: computedTime, Value: scan.Time.Value}}}
	for _, name := range rows.Names() {
		p.Columns = append(p.Columns, plan.Column{Name: name, Value: plan.Col(name)})
	}
	return c.add(at, p, rows)
}

// lookupTable returns the table that takes the place of a scan in a lookup join, or false if that reads it as a stream.
func (c *compiler) lookupTable(at syntax.Node, op plan.Scan, s *scanned) (plan.LookupTable, bool) {
	if s == nil || op.Time != nil && op.Time.Value != nil && s.lookup.table == "" {
		return plan.LookupTable{}, false
	}
	values := spec.Values(op.Source.Options)
	asked := plan.LookupTable{Columns: s.scan.Schema, Keep: s.lookup.keep}
	if op.Follow != 0 {
		asked.Table = values.Text("table")
		return asked, true
	}
	if s.lookup.table != "" {
		asked.Columns = op.Columns
		asked.Database = plan.Connector{Name: op.Source.Name, Options: maps.Clone(values)}
		delete(asked.Database.Options, "query") // it limits only a scan
		asked.Database.Options["table"] = []string{s.lookup.table}
		return asked, true
	}
	for name := range values {
		if s.lookup.parameter != "" && !slices.Contains([]string{"url", "bearer"}, name) {
			c.refuse(at, "a lookup in an HTTP service takes only the options 'url' and 'bearer': remove '%s'", name)
		}
	}
	asked.URL, asked.Bearer, asked.Parameter = values.Text("url"), values.Text("bearer"), s.lookup.parameter
	return asked, s.lookup.parameter != ""
}

// checkEnds refuses a lookup in rows whose source does not end, because no join could tell when it has them all.
func (c *compiler) checkEnds(at syntax.Node, n *plan.Node, seen map[*plan.Node]bool) {
	if seen[n] {
		return
	}
	seen[n] = true
	if _, ok := n.Op.(plan.During); ok {
		c.refuse(at, "a lookup join waits until its table is loaded, and a view with a condition on now() keeps "+
			"changing: define that view in another file, or use a regular join")
	}
	if t, s := c.scannedBy(n); s != nil && !spec.Ends(t.source.Driver, dataflow.Connector{Kind: t.source.Kind, Options: s.input.Options}) {
		c.refuse(at, "a lookup join waits until its table is loaded, and %s has no end: make it end, give it a key and a watermark and join AS OF an event time, or let another job write it to a materialized view and look that up", t.Name)
	}
	for _, in := range n.Inputs {
		c.checkEnds(at, in, seen)
	}
}
