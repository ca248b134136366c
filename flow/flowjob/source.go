package flowjob

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/sql/plan"
)

// common are the settings that every source has in a flow: the types of its fields, and how event time advances.
var common = []Setting{
	{Name: "fields", Type: Fields, Choices: typeNames, Doc: "types of fields, such as {sku: string, price: \"decimal(10,2)\"}; one that ends in ? may be missing or null. Other fields are what the JSON has"},
	{Name: "time", Type: Text, Doc: "the field that says when a record happened, for windows and dedupe"},
	{Name: "out_of_order", Type: Span, Doc: "how much older than the newest a record may be and still count in its window; 10s by default"},
	{Name: "idle_timeout", Type: Span, Doc: "how long a partition may be silent before the watermark advances without it; 1m by default"},
	{Name: "follow_clock", Type: Span, Doc: "after this long without records, a partition that is caught up lets the watermark follow the clock, so that the last window closes; never by default"},
	{Name: "max_ahead", Type: Span, Doc: "how far ahead of the clock a record may be and still advance the watermark; 24h by default"},
}

// SourceSettings returns the settings that a source has in a flow.
func SourceSettings(s *spec.Source) []Setting { return append(s.Offered(), common...) }

// A source is one that the file names.
type source struct {
	name     string
	line     int
	settings *Settings
	input    *spec.Input
	columns  []column.Field  // declared fields, the text of a line, and metadata; a nullable one may be missing
	time     *plan.EventTime // nil if the records have none
	faulty   bool
	rows     *plan.Node // if a query reads it by name
}

// isOpen reports whether the records may have undeclared fields.
func (s *source) isOpen() bool { return s.input.Tabular == "" || len(s.input.Fields) == 0 }

func (s *source) connector() plan.Connector {
	return plan.Connector{Name: s.input.Source.Name, Options: s.input.Values}
}

// readSources reports whether all sources could be read.
func (c *compiler) readSources() bool {
	return c.clean(func() {
		switch {
		case c.flow.oneSource:
			c.readSource("source", c.flow.sources)
		case len(c.flow.sources.Content) == 0:
			c.at(c.flow.sources, "there are no sources: name one, such as orders: {kafka: {topic: orders}}")
		default:
			for key, value := range yamlfile.Pairs(c.flow.sources) {
				c.readSource(c.name(key), value)
			}
		}
	})
}

func (c *compiler) readSource(name string, n *yaml.Node) {
	var known []string
	for _, s := range c.flow.connectors.Sources() {
		known = append(known, s.Name)
	}
	key, value := c.single(n, "source", known)
	if key == nil {
		return
	}
	s, connector, faultsBefore := &source{name: name, line: key.Line}, c.flow.connectors.Source(key.Value), len(c.All)
	clean := c.clean(func() {
		s.settings = c.settings(value, key.Value, SourceSettings(connector))
		s.columns = c.fields(s.settings.nodes["fields"])
	})
	values := maps.Clone(s.settings.values)
	for _, k := range common {
		delete(values, k.Name)
	}
	var err error
	s.input, err = connector.Open(values, slices.Clone(s.columns))
	if clean {
		s.settings.report(key, err)
		for _, w := range s.input.Warnings {
			c.warn(cmp.Or(s.settings.nodes[w.Option], key), "%s", w.Text)
		}
	}
	if s.input.Encoding == spec.TextLines && column.FieldIndex(s.columns, spec.LineField) < 0 {
		s.columns = append(s.columns, column.Col(spec.LineField, column.Of(column.KindString)))
	}
	s.readTime()
	for _, m := range s.input.Metadata {
		s.columns = append(s.columns, column.Col(m.Column, m.Type))
	}
	s.faulty = len(c.All) > faultsBefore
	c.sources = append(c.sources, s)
}

// readTime reads the rule for event time, and reports settings that could have no effect.
func (s *source) readTime() {
	set := s.settings
	field := set.Text("time")
	if i := column.FieldIndex(s.columns, field); field != "" && (i < 0 || s.columns[i].Type.Kind != column.KindTimestamp) {
		set.Fault("time", "time names a field of type timestamp: declare it, fields: {%s: timestamp}", field)
	}
	if set.Has("follow_clock") && set.Has("idle_timeout") {
		set.Fault("idle_timeout", "with follow_clock a silent partition does not hold the watermark back: leave idle_timeout out")
	}
	if field != "" || s.input.Source.RecordTime {
		s.time = &plan.EventTime{
			Field: field, Lag: set.Span("out_of_order", 10*time.Second), Idle: set.Span("idle_timeout", time.Minute),
			FollowClock: set.Span("follow_clock", 0), MaxAhead: set.Span("max_ahead", 0),
		}
		return
	}
	for _, name := range []string{"idle_timeout", "follow_clock", "max_ahead"} {
		if set.Has(name) {
			set.Fault(name, "%s needs event time: name the field that holds it, time: FIELD", name)
		}
	}
}

// needTime reports the sources without event time, which a step needs.
func (c *compiler) needTime(step string) {
	for _, s := range c.sources {
		if s.time == nil {
			s.settings.Fault("", "%s needs event time: name the field that holds it, time: FIELD", step)
		}
	}
}

// A scanColumn is a column that the rows of all sources get.
type scanColumn struct {
	column.Field
	optional bool    // a record may lack it
	by       *source // that declares it; nil if none does
}

// planSources adds a scan for each source, and their union.
func (c *compiler) planSources(d *demand) *shape {
	if d.join != nil {
		return c.planTables(d.join)
	}
	lead := c.sources[max(0, slices.IndexFunc(c.sources, (*source).isOpen))]
	all := c.scanColumns(lead, d)
	var scans []*plan.Node
	for _, s := range c.sources {
		var scan plan.Scan
		if !c.clean(func() { scan = c.scan(s, all, d.whole) }) {
			return nil
		}
		scans = append(scans, c.add(s.settings.at, s.name, s.name, scan))
	}
	out := &shape{node: scans[0], open: lead.isOpen(), untyped: map[string]bool{}}
	for _, col := range all {
		out.untyped[strings.ToLower(col.Name)] = col.by != lead && col.Type.IsVariant()
	}
	if len(scans) == 1 {
		return out
	}
	return out.with(c.add(c.flow.sources, "", "sources", plan.Union{}, scans...))
}

// scanColumns returns the columns of the rows that the first step gets. Those of the source lead come first.
func (c *compiler) scanColumns(lead *source, d *demand) (all []scanColumn) {
	if d.whole {
		return []scanColumn{{Field: column.Col(plan.Rest, column.VariantType())}}
	}
	for _, s := range append([]*source{lead}, c.sources...) {
		for _, f := range s.columns {
			if !slices.ContainsFunc(all, func(col scanColumn) bool { return strings.EqualFold(col.Name, f.Name) }) {
				all = append(all, scanColumn{f, f.Nullable, s})
			}
		}
	}
	for _, w := range d.fields {
		all = append(all, scanColumn{Field: column.Col(w.name, column.VariantType()), optional: w.optional})
	}
	if d.rest {
		all = append(all, scanColumn{Field: column.Field{Name: plan.Rest, Type: column.Of(column.KindString)}})
	}
	return all
}

// scan returns the operator that reads these columns from a source, which reads its own columns first.
func (c *compiler) scan(s *source, all []scanColumn, whole bool) plan.Scan {
	scan := plan.Scan{Source: s.connector(), Declared: s.input.Fields, Columns: new(column.Schema), Time: s.time}
	scan.Zone = c.flow.scope.Zone
	scan.Changes, scan.Identity = s.input.Deletes && (c.appliesChanges() || c.queryKeyed), s.input.Identity
	if scan.Changes {
		scan.TruncateKey = s.input.PrimaryKey
	}
	scan.Envelopes = s.input.Source.Keyed && c.envelopes
	if whole {
		c.checkWhole(s)
	} else {
		for _, f := range s.columns {
			scan.Columns.Fields, scan.Optional = append(scan.Columns.Fields, f), append(scan.Optional, f.Nullable)
		}
	}
	var order []string
	inOrder := true
	for i, col := range all {
		if !whole {
			c.checkShared(s, col)
		}
		if scan.Columns.Index(col.Name) < 0 {
			scan.Columns.Fields, scan.Optional = append(scan.Columns.Fields, col.Field), append(scan.Optional, col.optional)
		}
		order, inOrder = append(order, col.Name), inOrder && scan.Columns.Index(col.Name) == i
	}
	if !inOrder {
		scan.Order = order
	}
	return scan
}

// checkWhole reports why the records of a source cannot be arrays.
func (c *compiler) checkWhole(s *source) {
	switch {
	case !s.isOpen():
		c.at(c.flow.sources, "the records of source %s are lines of cells and no arrays, whose elements a step wants: give it a flow of its own", s.name)
	case len(s.input.Metadata) > 0:
		s.settings.Fault(spec.MetadataOption, "the records are arrays, which have no place for further columns: leave metadata out")
	case len(s.columns) > 0:
		s.settings.Fault("fields", "the records are arrays, whose elements have the fields: cast them where they are used, and leave fields out")
	}
}

// checkShared reports why a source cannot give a column that another declares, or that a step wants.
func (c *compiler) checkShared(s *source, col scanColumn) {
	i := column.FieldIndex(s.columns, col.Name)
	switch {
	case i >= 0 && !s.columns[i].Type.Equal(col.Type):
		c.at(c.flow.sources, "field %s is %s in source %s and %s in %s: declare it alike", col.Name, col.Type, col.by.name, s.columns[i].Type, s.name)
	case i >= 0 || col.optional || col.Name == plan.Rest:
	case col.by != nil:
		c.at(c.flow.sources, "source %s does not declare the field %s, which %s does", s.name, col.Name, col.by.name)
	case !s.isOpen():
		c.at(c.flow.sources, "source %s does not declare the field %s, which a step wants: lines of cells have only those declared", s.name, col.Name)
	}
}
