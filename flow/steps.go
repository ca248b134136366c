package flow

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/stream"
)

// A Step is something that flows do with rows.
type Step struct {
	Name, Doc string
	Type      Type      // of what stands behind its name
	Settings  []Setting // of a Block
	State     bool      // it needs a name
	counts    bool      // what it makes of a row depends on others
	sums      bool      // it emits aggregates of several rows
	keeps     bool      // the rows that it emits are unchanged
	asks      bool      // another system, which may not answer
	calls     bool      // a program or a lookup, which must see each row once
	Why       string    // what of it may not be as one thinks after a failure or a delay; "": nothing

	compile func(x *step) (*shape, stage)
}

// Steps returns what flows do with rows.
func Steps() []Step {
	return []Step{
		{Name: "where", Type: Expression, keeps: true, Doc: "keeps the rows for which the condition is true", compile: (*step).where},
		{Name: "select", Type: Fields, Doc: "makes rows of these columns: {name: expression}, or a list of those that stay", compile: (*step).selection},
		{Name: "each", Type: Text, Doc: "makes a row of each element of an array: \"$.items[*]\"; {item: \"$.items[*]\"} keeps the other fields beside it", compile: (*step).each},
		{Name: "enrich", Type: Block, Settings: enrichSettings, State: true, asks: true, calls: true, Doc: "adds columns from a table, a file or a server, by the value of a column", Why: "the server or file may be asked again after a failure, and answer otherwise", compile: (*step).enrich},
		{Name: "script", Type: Block, Settings: scriptSettings, State: true, calls: true, Doc: "sends each row to a program and emits the rows that it returns", Why: "the program may be asked again after a failure: it should answer the same then", compile: (*step).script},
		{Name: "limit", Type: Block, Settings: limitSettings, State: true, keeps: true, Doc: "lets rows go on at a rate", compile: (*step).limit},
		{Name: "sample", Type: Text, keeps: true, Doc: "keeps a share of the rows, such as 10%", compile: (*step).sample},
		{Name: "dedupe", Type: Block, Settings: dedupeSettings, State: true, counts: true, keeps: true, Doc: "keeps the first row for each value of the key columns", Why: "a duplicate that arrives after the period set by within counts as new", compile: (*step).dedupe},
		{Name: "window", Type: Block, Settings: windowSettings, State: true, counts: true, sums: true, Doc: "counts and sums rows by time and by the values of columns", Why: "rows that arrive later than out_of_order allows are late: they are in no result, and go to the dead-letter queue if there is one", compile: (*step).window},
		{Name: "route", Type: Fields, keeps: true, Doc: "sends each row to the first sink whose condition is true: {cheap: price < 10, dear: otherwise}; or to each such sink: {all: {cheap: price < 10, small: weight < 1}}", compile: (*step).route},
		{Name: "spread", Type: List, keeps: true, Doc: "sends each row to one of the sinks: evenly, or by the value of columns, so that rows that are alike there go to the same one", compile: (*step).spread},
	}
}

func (x *step) where() (*shape, stage) {
	t := x.c.expression(x.at, x.in)
	if t == nil {
		return x.pending()
	}
	if t.typ != nil && t.typ.Kind != column.KindBoolean {
		x.c.at(x.at, "where wants a condition, and this is a %s", t.typ)
	}
	return x.in, func(b *builder, rows stream.Stream[Row]) stream.Stream[Row] {
		return b.filter(rows, x.name, func(run record.Run) ([]int32, error) { return t.prog.Rows(run.Pick(t.need)) })
	}
}

// pending goes on behind an expression that could not be compiled: nil after a fault, the
// same rows where the next try will know more.
func (x *step) pending() (*shape, stage) {
	if x.c.again {
		return x.in, nil
	}
	return nil, nil
}

func (x *step) selection() (*shape, stage) {
	var names []string
	var terms []*term
	mark := x.marked()
	out := &shape{schema: new(column.Schema), loose: map[string]bool{}}
	add := func(key, n *yaml.Node) {
		t := x.c.expression(n, x.in)
		switch {
		case out.schema.Index(key.Value) >= 0:
			x.c.at(key, "%s is given twice", key.Value)
		case t == nil:
			return
		case t.typ == nil:
			x.c.at(n, "the type of %q depends on the record: declare the fields that it reads, or write cast(... as double)", n.Value)
			return
		}
		typ := t.typ
		if t.loose {
			typ, out.loose[key.Value] = column.VariantType(), true
		}
		out.schema.Fields = append(out.schema.Fields, column.Col(key.Value, typ))
		names, terms = append(names, key.Value), append(terms, t)
	}
	faults := len(x.c.All)
	switch x.at.Kind {
	case yaml.MappingNode:
		for key, value := range yamlfile.Pairs(x.at) {
			add(key, value)
		}
	case yaml.SequenceNode:
		for _, n := range x.at.Content {
			add(n, n)
		}
	}
	switch {
	case len(x.c.All) > faults || x.in.lost:
		return nil, nil
	case x.c.again:
		return out, nil
	case len(terms) == 0:
		x.c.at(x.at, "select names the columns, such as {sku: sku, total: price * amount}")
		return nil, nil
	}
	need := make([]bool, len(x.in.schema.Fields))
	for _, t := range terms {
		for i := range need {
			need[i] = need[i] || t.need[i]
		}
	}
	return out, func(b *builder, rows stream.Stream[Row]) stream.Stream[Row] {
		if mark != nil {
			rows = mark(b, rows)
		}
		return b.compute(rows, x.name, func(run record.Run) (*column.Batch, error) {
			in := run.Pick(need)
			made := &column.Batch{Schema: out.schema, Len: in.Len}
			for i, t := range terms {
				v, err := t.column(in, out.schema.Fields[i].Type, names[i])
				if err != nil {
					return nil, err
				}
				made.Columns = append(made.Columns, v)
			}
			return made, nil
		})
	}
}

// column computes the term for all rows of a batch.
func (t *term) column(in *column.Batch, typ *column.Type, name string) (*column.Vector, error) {
	if t.col < 0 {
		return t.prog.Column(in, typ, name)
	}
	from := in.Columns[t.col]
	if len(t.into) == 0 {
		return from, nil
	}
	out := column.NewVector(typ)
	for i := range in.Len {
		x, ok, err := t.at(from, i)
		if err != nil {
			return nil, err
		}
		if ok {
			out.AppendVariant(x)
		} else {
			out.AppendNull()
		}
	}
	return out, nil
}

// at returns what the term leads to in row i of a column; ok is false for null.
func (t *term) at(from *column.Vector, i int) (x column.Variant, ok bool, err error) {
	if from.Null(i) {
		return x, false, nil
	}
	if x, ok, err = from.VariantAt(i, t.into...); err == nil && !ok && !t.maybe {
		var way []string
		for _, s := range t.into {
			way = append(way, s.Name)
		}
		err = missing(strings.Join(way, "."))
	}
	return x, ok && (len(x.Value) == 0 || x.Value[0] != 0), err
}

func (x *step) each() (*shape, stage) {
	n, item := x.at, ""
	if n.Kind == yaml.MappingNode && len(n.Content) == 2 {
		item, n = n.Content[0].Value, n.Content[1]
	}
	if n.Kind != yaml.ScalarNode || n.Value == "" {
		x.c.at(n, "each names an array of the record, such as \"$.items[*]\"")
		return nil, nil
	}
	if x.in.lost {
		return nil, nil
	}
	way := *n
	way.Value = x.path(n.Value)
	t := &term{col: 0}
	if way.Value == "" { // the record is the array
		switch o := x.in.origin; {
		case o != nil && !o.whole && x.first && item == "":
			o.whole, x.c.again = true, true
			return x.in, nil
		case !x.in.inside:
			x.c.at(n, "only the first step can take a record apart that is an array itself")
			return nil, nil
		}
	} else if t = x.c.expression(&way, x.in); t == nil {
		return x.pending()
	}
	if t.col < 0 || t.typ != nil && !t.typ.IsVariant() {
		x.c.at(n, "each names an array of the record, and %s is none", n.Value)
		return nil, nil
	}
	out := &shape{schema: &column.Schema{Fields: []column.Field{anything(record.Rest)}}, inside: true}
	if item != "" {
		if x.in.inside || x.in.schema.Index(item) >= 0 {
			x.c.at(x.at, "%s is the name of a field already, or of one within: select the fields that are to stay first", item)
			return nil, nil
		}
		out = &shape{schema: &column.Schema{Fields: append(slices.Clone(x.in.schema.Fields), anything(item))}, loose: maps.Clone(x.in.loose), origin: x.in.origin}
		out.loose[item] = true
	}
	return out, func(b *builder, rows stream.Stream[Row]) stream.Stream[Row] {
		return b.expand(rows, x.name, func(r Row) (*column.Batch, error) {
			from := r.Batch.Columns[t.col]
			v, ok, err := t.at(from, int(r.At))
			if err != nil {
				return nil, err
			}
			all, array, err := v.Elements()
			if err != nil || !ok || !array {
				return nil, cmp.Or(err, noArray(way.Value))
			}
			made := column.NewBatch(out.schema)
			made.Len = len(all)
			again := slices.Repeat([]int32{r.At}, len(all))
			for i, c := range r.Batch.Columns {
				if item != "" {
					made.Columns[i].Gather(c, again)
				}
			}
			for _, e := range all {
				made.Columns[len(made.Columns)-1].AppendVariant(e)
			}
			return made, nil
		})
	}
}
