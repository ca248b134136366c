package flow

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/stream"
)

// A plan is a flow whose names are all known.
type plan struct {
	sources []reading
	steps   []passage
	sinks   []writing
	refused policy
	places  bool     // a step asks where rows come from
	mirror  bool     // the sink keeps the tables of the source as they are
	tables  []string // that steps look into
}

// A passage is a step as rows pass it.
type passage struct {
	name   string
	in     *shape
	counts bool // what it makes of a row depends on others
	sums   bool // it emits aggregates of several rows
	keeps  bool // the rows that it emits are unchanged
	asks   bool // another system, which may not answer
	calls  bool // a program or a lookup, which must see each row once
	add    stage
}

// A stage adds a step to the graph.
type stage func(b *builder, rows stream.Stream[Row]) stream.Stream[Row]

// A reading is a source with the fields that the flow wants.
type reading struct {
	name    string
	source  *spec.Source
	input   *spec.Input
	set     *Settings
	schema  *column.Schema
	spare   []bool
	time    string // a field; "": the connector's
	again   string // behind the names of its operators, where a replay has several
	conform stage  // to the columns that all sources have; nil: they are its own
	trial   *trial // of the operators before the first step; nil: its records are not tried
}

// A writing is a sink.
type writing struct {
	name   string
	sink   *spec.Sink
	key    *yaml.Node // the name of the connector
	set    *Settings
	faulty bool // the settings have faults, which hide those that the Spec would find
	out    *spec.Output
	to     stream.Sink
	// standby takes the rows while the sink refuses them; nil: none does.
	standby *writing
}

// lost stands for rows of which a fault has left nothing to know.
var lost = &shape{schema: new(column.Schema), lost: true}

// A policy says what becomes of refused rows.
type policy struct {
	word  string // fail or drop; "": they go to a sink
	sink  writing
	retry retry // before a record is refused
}

func (c *compiler) plan() *plan {
	p := &plan{}
	in := c.sources(p)
	c.read = p.sources
	if c.again {
		return p
	}
	if in == nil {
		in = lost
	}
	if in = c.steps(p, c.flow.steps, in); in == nil {
		return p
	}
	if c.flow.oneSink {
		c.sink(p, &p.sinks, "sink", c.flow.sinks, in)
	}
	for key, value := range yamlfile.Pairs(c.flow.sinks) {
		if !c.flow.oneSink {
			c.sink(p, &p.sinks, c.name(key), value, in)
		}
	}
	c.refusals(p)
	p.tables = c.tables
	return p
}

// name takes the name of an operator, which others must not have.
func (c *compiler) name(n *yaml.Node) string {
	if c.names[n.Value] != nil {
		c.at(n, "two are named %q: names must be unique, because state is restored by name", n.Value)
	}
	if !flowNames.MatchString(n.Value) {
		c.at(n, "the name %q has signs other than letters, digits, _, - and dots", n.Value)
	}
	c.names[n.Value] = n
	return n.Value
}

// elsewhere has what other systems call sources, steps and sinks.
var elsewhere = map[string]string{
	"api": "http", "rest": "http", "csv": "files", "excel": "files", "file": "files", "folder": "files", "json": "files", "s3": "files", "parquet": "files",
	"log": "tail", "logs": "tail", "topic": "kafka", "lake": "delta", "table": "delta", "print": "console", "stdout": "console",
	"filter": "where", "map": "select", "project": "select", "explode": "each", "flatten": "each", "split": "route", "switch": "route", "join": "enrich", "lookup": "enrich",
	"aggregate": "window", "group": "window", "group_by": "window", "distinct": "dedupe", "deduplicate": "dedupe", "unique": "dedupe", "throttle": "limit",
}

// unknown names the word that is meant here.
func (c *compiler) unknown(key *yaml.Node, what string, known []string) {
	if word := elsewhere[key.Value]; slices.Contains(known, word) {
		c.at(key, "there is no %s named %q: did you mean %q?", what, key.Value, word)
		return
	}
	c.Unknown(key, what, known)
}

// single returns the one key of a mapping such as {kafka: {...}}, and what it holds.
func (c *compiler) single(n *yaml.Node, what string, known []string) (key, value *yaml.Node) {
	if n.Kind == yaml.ScalarNode && slices.Contains(known, n.Value) { // console
		return n, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null", Line: n.Line, Column: n.Column}
	}
	if n.Kind != yaml.MappingNode || len(n.Content) == 0 {
		c.at(n, "a %s is one of %s with its settings, such as %s: {...}", what, strings.Join(known, ", "), known[0])
		return nil, nil
	}
	for k, v := range yamlfile.Pairs(n) {
		if key != nil {
			c.at(k, "a %s is one thing, and this is a second one beside %s", what, key.Value)
			return nil, nil
		}
		key, value = k, v
	}
	if !slices.Contains(known, key.Value) {
		c.unknown(key, what, known)
		return nil, nil
	}
	return key, value
}

// sources reads where rows come from, and returns their shape; nil after a fault.
func (c *compiler) sources(p *plan) *shape {
	if c.flow.oneSource {
		return c.source(p, "source", c.flow.sources)
	}
	var all []*shape
	for key, value := range yamlfile.Pairs(c.flow.sources) {
		s := c.source(p, c.name(key), value)
		if s == nil {
			return nil
		}
		all = append(all, s)
	}
	if len(all) == 0 {
		c.at(c.flow.sources, "there are no sources: name one, such as orders: {kafka: {topic: orders}}")
		return nil
	}
	return c.merge(p, all)
}

func (c *compiler) source(p *plan, name string, n *yaml.Node) *shape {
	var known []string
	for _, s := range c.flow.connectors.Sources() {
		known = append(known, s.Name)
	}
	key, value := c.single(n, "source", known)
	if key == nil {
		return nil
	}
	r := reading{name: name, source: c.flow.connectors.Source(key.Value)}
	before := len(c.All)
	r.set = c.settings(value, key.Value, append(r.source.Offered(), common...))
	fields, spare := c.fields(r.set.nodes["fields"])
	values := maps.Clone(r.set.values)
	for _, k := range common {
		delete(values, k.Name)
	}
	var err error
	if r.input, err = r.source.Open(values, fields); len(c.All) == before {
		r.set.report(key, err)
	}
	if r.input.Encoding == spec.TextLines && column.FieldIndex(fields, spec.LineField) < 0 {
		fields, spare[spec.LineField] = append(fields, column.Col(spec.LineField, column.Of(column.KindString))), true
	}
	o := c.origins[name]
	if o == nil {
		o = &origin{spare: spare}
		c.origins[name] = o
	}
	s := &shape{schema: &column.Schema{Fields: fields}, origin: o, loose: map[string]bool{}}
	if r.input.Tabular != "" {
		s.origin = nil
	}
	if r.time = r.set.Text("time"); r.time != "" {
		if i := s.schema.Index(r.time); i < 0 || s.schema.Fields[i].Type.Kind != column.KindTimestamp {
			r.set.Fault("time", "time names a field of type timestamp: declare it, fields: {%s: timestamp}", r.time)
		}
	}
	r.checkTime()
	for _, m := range r.input.Metadata {
		s.schema.Fields, spare[m.Column] = append(s.schema.Fields, column.Col(m.Column, m.Type)), true
	}
	if o.whole {
		s.schema, s.inside, s.origin = &column.Schema{Fields: []column.Field{anything(record.Rest)}}, true, nil
		if len(fields) > 0 {
			r.set.Fault("fields", "the records are arrays, whose elements have the fields: cast them where they are used, and leave fields out")
		}
		if len(r.input.Metadata) > 0 {
			r.set.Fault(spec.MetadataOption, "the records are arrays, which have no place for further columns: leave metadata out")
		}
	} else {
		for _, f := range o.extra {
			s.schema.Fields = append(s.schema.Fields, f)
			s.loose[f.Name] = f.Type.IsVariant()
		}
		if o.rest {
			s.schema.Fields = append(s.schema.Fields, column.Field{Name: record.Rest, Type: column.Of(column.KindString)})
		}
		if len(s.schema.Fields) == 0 { // what nobody looks at goes on as it is
			o.rest, c.again = true, true
		}
	}
	for _, f := range s.schema.Fields {
		r.spare = append(r.spare, o.spare[f.Name])
	}
	r.schema = s.schema
	p.sources = append(p.sources, r)
	if len(c.All) > before {
		return nil
	}
	return s
}

// merge brings the rows of all sources to the same columns. Those of the result can be asked for more
// fields if those of any source can.
func (c *compiler) merge(p *plan, all []*shape) *shape {
	whole := slices.ContainsFunc(p.sources, func(r reading) bool { return c.origins[r.name].whole })
	for _, r := range p.sources {
		switch o := c.origins[r.name]; {
		case o.whole == whole:
		case r.input.Tabular != "":
			c.at(c.flow.sources, "the records of source %s are lines of cells and no arrays, whose elements a step wants: give it a flow of its own", r.name)
			return nil
		default:
			o.whole, c.again = true, true
		}
	}
	lead := max(0, slices.IndexFunc(all, func(s *shape) bool { return s.origin != nil }))
	for i, s := range all {
		if !c.share(p, all, lead, i) || !c.share(p, all, i, lead) {
			return nil
		}
		p.sources[i].conform = conform(all[lead].schema, s.schema)
	}
	return all[lead]
}

// share asks one source for what another declares or is asked for; false after a fault.
func (c *compiler) share(p *plan, all []*shape, from, to int) bool {
	a, b := p.sources[from].name, p.sources[to].name
	has, gets := c.origins[a], c.origins[b]
	for _, f := range all[from].schema.Fields {
		loose := all[from].loose[f.Name]
		switch k := all[to].schema.Index(f.Name); {
		case k >= 0 && !all[to].schema.Fields[k].Type.Equal(f.Type):
			first, second := min(from, to), max(from, to)
			of := func(i int) *column.Type { return all[i].schema.Fields[all[i].schema.Index(f.Name)].Type }
			c.at(c.flow.sources, "field %s is %s in source %s and %s in %s: declare it alike", f.Name, of(first), p.sources[first].name, of(second), p.sources[second].name)
			return false
		case k >= 0 || f.Name == record.Rest:
		case !loose && f.Nullable, loose && has.spare[f.Name]:
			gets.also(f)
			c.again = true
		case !loose:
			c.at(c.flow.sources, "source %s does not declare the field %s, which %s does", b, f.Name, a)
			return false
		case p.sources[to].input.Tabular != "":
			c.at(c.flow.sources, "source %s does not declare the field %s, which a step wants: lines of cells have only those declared", b, f.Name)
			return false
		default:
			gets.ask(f.Name, false)
			c.again = true
		}
	}
	if has.rest && !gets.rest {
		gets.rest, c.again = true, true
	}
	return true
}

// conform orders columns.
func conform(to, from *column.Schema) stage {
	order := make([]int, len(to.Fields))
	same := len(to.Fields) == len(from.Fields)
	for i, f := range to.Fields {
		order[i] = from.Index(f.Name)
		same = same && order[i] == i
	}
	if same {
		return nil
	}
	return func(b *builder, rows stream.Stream[Row]) stream.Stream[Row] {
		return b.compute(rows, "columns", func(run record.Run) (*column.Batch, error) {
			in := run.Pick(nil)
			out := &column.Batch{Schema: to, Len: in.Len}
			for _, i := range order {
				out.Columns = append(out.Columns, in.Columns[i])
			}
			return out, nil
		})
	}
}

// sink reads where rows go.
func (c *compiler) sink(p *plan, to *[]writing, name string, n *yaml.Node, in *shape) {
	var known []string
	for _, s := range c.flow.connectors.Sinks() {
		known = append(known, s.Name)
	}
	n, spare := behind(n)
	for key := range yamlfile.Pairs(n) {
		if len(n.Content) > 2 && !slices.Contains(known, key.Value) {
			c.unknown(key, "sink", append(slices.Clone(known), failover))
			return
		}
	}
	key, value := c.single(n, "sink", known)
	if key == nil {
		return
	}
	w := writing{name: name, sink: c.flow.connectors.Sink(key.Value), key: key}
	before := len(c.All)
	w.set = c.settings(value, key.Value, w.sink.Offered())
	w.set.in, w.faulty = in, len(c.All) > before
	typed := w.sink.NeedsTypes(w.set.values)
	switch {
	case in.lost:
		return
	case c.mirrors(p, &w):
		if c.mirror(p, &w); spare != nil {
			c.at(spare, "tables that are kept have no second place: leave failover out")
		}
		*to = append(*to, w)
		return
	case !typed && in.origin != nil && !in.origin.rest:
		in.origin.rest, c.again = true, true
	case typed && (in.origin != nil || in.inside):
		c.at(key, "a table has columns, each with a type: add a last step that names them, such as select: {sku: sku, price: \"cast(price as decimal(10,2))\"}")
		return
	case typed:
		before := len(c.All)
		for _, f := range in.schema.Fields {
			if in.loose[f.Name] {
				c.at(key, "the type of column %s is not known: declare it at the source, fields: {%s: string}, or cast it, \"cast(%s as string)\"", f.Name, f.Name, f.Name)
			}
		}
		if len(c.All) > before {
			return
		}
	}
	before = len(c.All)
	for _, ref := range w.sink.Columns(w.set.values) {
		w.set.column(ref.Option, ref.Column)
	}
	w.faulty = w.faulty || c.again || len(c.All) > before
	c.open(&w, w.sink, w.set.values)
	if spare != nil {
		w.standby = c.standby(name, &w, spare, in)
	}
	*to = append(*to, w)
}

// open declares a sink with these values.
func (c *compiler) open(w *writing, sink *spec.Sink, values spec.Values) {
	rows := spec.Rows{Schema: w.set.in.schema}
	for _, r := range c.read {
		rows.Sources = append(rows.Sources, spec.NamedInput{Name: r.name, Input: r.input})
	}
	var err error
	if w.out, err = sink.Open(values, rows); !w.faulty {
		w.set.report(w.key, err)
	}
	w.to = w.out.Stream()
}

func (c *compiler) refusals(p *plan) {
	var n *yaml.Node
	p.refused.retry, n = c.errorsOf(c.flow.errors)
	c.retries(p)
	switch {
	case n == nil:
		p.refused.word = "fail"
	case n.Kind == yaml.ScalarNode && (n.Value == "fail" || n.Value == "drop"):
		p.refused.word = n.Value
	case n.Kind != yaml.MappingNode:
		c.at(n, "errors are fail (the flow stops), drop (they are counted), or a sink that is the dead-letter queue, such as {files: {path: refused}}")
	default:
		var to []writing
		c.sink(new(plan), &to, "errors", n, &shape{schema: refusedSchema})
		if len(to) > 0 {
			w := &to[0]
			if add := w.sink.AddColumnsOption; add != "" { // a later version may tell more of a record
				w.set.values[add], w.faulty = []string{"true"}, len(c.All) > 0
				c.open(w, w.sink, w.set.values)
			}
			p.refused.sink = *w
		}
	}
}

// step reads a list of steps, each of them {where: ...}, perhaps with a name.
func (c *compiler) steps(p *plan, list *yaml.Node, in *shape) *shape {
	if list == nil {
		return in
	}
	var known []string
	all := Steps()
	for _, s := range all {
		known = append(known, s.Name)
	}
	for i, n := range list.Content {
		var key, value, name *yaml.Node
		for k, v := range yamlfile.Pairs(n) {
			switch {
			case k.Value == "name":
				name = v
			case key != nil:
				c.at(k, "each step is a separate list item: begin %s with a dash of its own", k.Value)
			default:
				key, value = k, v
			}
		}
		if key == nil {
			c.at(n, "a step is one of %s with what it does, such as where: price > 0", strings.Join(known, ", "))
			in = lost
			continue
		}
		at := slices.Index(known, key.Value)
		if at < 0 {
			c.unknown(key, "step", known)
			in = lost
			continue
		}
		x := step{c: c, p: p, at: value, in: in, name: fmt.Sprint(i+1, " ", key.Value), first: i == 0, last: i == len(list.Content)-1}
		switch {
		case name != nil:
			x.name = c.name(name)
		case all[at].State:
			c.at(key, "%s is stateful and needs a name, by which its state is restored: add name: next to it", key.Value)
		}
		out, stage := all[at].compile(&x)
		if c.again { // what follows would ask for the wrong things
			return nil
		}
		p.steps = append(p.steps, passage{x.name, in, all[at].counts, all[at].sums, all[at].keeps, all[at].asks, all[at].calls, stage})
		if in = out; in == nil {
			in = lost
		}
	}
	return in
}

// A step is one that is being compiled.
type step struct {
	c           *compiler
	p           *plan
	at          *yaml.Node
	in          *shape
	name        string
	first, last bool
}

// path reads "items", "$.items[*]" or "order.items" as an expression's names.
func (x *step) path(text string) string {
	text = strings.TrimSuffix(strings.TrimSuffix(text, "[*]"), ".")
	text = strings.TrimPrefix(strings.TrimPrefix(text, "$"), ".")
	if _, err := strconv.Atoi(text); err == nil {
		return "`" + text + "`"
	}
	return text
}
