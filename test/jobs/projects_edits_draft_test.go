package jobs

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// A draft is one version of the project that TestRandomEdits edits. Its parts refer to each other by ids, which a
// rename does not change.
type draft struct {
	datasets []*dataset // each after its inputs
	jobs     map[string]draftJob
	renamed  map[string]string // the declaration in weir.yaml

	orders, shops []draftColumn     // the declared columns of the two topics
	options       map[string]string // of the table orders in SQL
	errors        string            // the policy for bad records; empty if the topic has none
}

type draftJob struct{ name, file, comment string }

type draftColumn struct {
	id, name, cast string
	required       bool
}

// The inputs that are no datasets of a draft.
const (
	ordersTopic  = "orders"
	ordersWindow = "minutes" // the same in tumbling windows
	shopsTopic   = "shops"   // the changes of the database
	shopsLookup  = "lookup"  // the row of the mirror whose key is in the column era of a record
)

type datasetKind int

const (
	mirrorDataset datasetKind = iota
	flowDataset
	appendDataset // an INSERT into a Delta table
	upsertDataset // the same with its first column as the key
	sinkDataset   // an INSERT into a topic or Redis, with its first column as the key
	viewDataset
)

// A dataset is an output of a draft. It is a query over an input i, which may be joined with a partner s.
//
// No mutation changes the pinned columns. The keys id and shop tell how old the input of a row is. The column w is 0
// in most records, and a distinct power of two in each marker record. Markers pass every filter and join, so the sum
// of w tells which of them a version of an output reflects.
type dataset struct {
	kind          datasetKind
	id, name, job string

	tree                 *syntax.Select // without FROM and GROUP BY, which follow from the rest; never modified in place
	input, join, partner string
	stream, star         bool
	trap                 int64 // the marker at which the query fails
}

func isPinned(column string) bool {
	return slices.Contains([]string{"id", "shop", "w", "window_start"}, column)
}

// isText reports the type of a column by its name. All others are whole numbers, which every numeric type holds.
func isText(column string) bool { return column[0] == 't' }

func parsed[N any](n N, err error) N {
	if err != nil {
		panic(err)
	}
	return n
}

func exprOf(format string, args ...any) syntax.Expr {
	return parsed(syntax.ParseExpr(fmt.Sprintf(format, args...), syntax.Spark))
}

func sqlOf(n syntax.Node) string { return syntax.Print(n, syntax.Spark) }

func selectItem(x syntax.Expr, name string) *syntax.SelectItem {
	return &syntax.SelectItem{X: x, Alias: syntax.Ident{Name: name}}
}

// selectOf returns a tree whose items are written as NAME or NAME=EXPRESSION.
func selectOf(items ...string) *syntax.Select {
	tree := new(syntax.Select)
	for _, text := range items {
		name, value, _ := strings.Cut(text, "=")
		tree.Items = append(tree.Items, selectItem(exprOf("%s", cmp.Or(value, "i."+name)), name))
	}
	return tree
}

// hasNode reports whether a tree, which may be nil, has a node of a type for which a condition holds.
func hasNode[N syntax.Node](tree syntax.Node, holds func(N) bool) (found bool) {
	syntax.Walk(tree, func(n syntax.Node) bool {
		typed, ok := n.(N)
		found = found || ok && holds(typed)
		return !found
	})
	return found
}

func isAggregate(c *syntax.Call) bool {
	return slices.Contains([]string{"sum", "min", "max", "count"}, c.Name.String())
}

func (d *dataset) columns() (names []string) {
	for _, item := range d.tree.Items {
		names = append(names, item.Alias.Name)
	}
	return names
}

func (d *dataset) has(column string) bool { return slices.Contains(d.columns(), column) }
func (d *dataset) isSQL() bool            { return d.kind >= appendDataset }

func (d *dataset) isGrouped() bool {
	return hasNode(d.tree.Items[slices.Index(d.columns(), "w")], isAggregate)
}

// isStateless reports whether each row is computed from one row of the input.
func (d *dataset) isStateless() bool {
	return !d.isGrouped() && !d.tree.Distinct && d.tree.Qualify == nil && (d.join == "" || d.partner == shopsLookup)
}

// groupKeys returns the items of a grouped query that are neither aggregates nor constants.
func (d *dataset) groupKeys() (keys []syntax.Expr) {
	for _, item := range d.tree.Items {
		if !hasNode(item, isAggregate) && hasNode(item, func(*syntax.Column) bool { return true }) {
			keys = append(keys, item.X)
		}
	}
	return keys
}

func (p *draft) clone() *draft {
	next := &draft{jobs: maps.Clone(p.jobs), renamed: map[string]string{}, orders: slices.Clone(p.orders),
		shops: slices.Clone(p.shops), options: maps.Clone(p.options), errors: p.errors}
	for _, d := range p.datasets {
		d = new(*d)
		d.tree = new(*d.tree)
		d.tree.Items = slices.Clone(d.tree.Items)
		next.datasets = append(next.datasets, d)
	}
	return next
}

func (p *draft) where(holds func(*dataset) bool) []*dataset {
	return slices.DeleteFunc(slices.Clone(p.datasets), func(d *dataset) bool { return !holds(d) })
}

func (p *draft) dataset(id string) *dataset {
	return cmp.Or(p.where(func(d *dataset) bool { return d.id == id })...)
}

func (p *draft) tables() []*dataset {
	return p.where(func(d *dataset) bool { return d.kind != sinkDataset })
}

func (p *draft) readers(of *dataset) []*dataset {
	return p.where(func(d *dataset) bool { return d.input == of.id })
}

// chain returns a dataset, its input, the input of that, and so on.
func (p *draft) chain(d *dataset) (all []*dataset) {
	for ; d != nil; d = p.dataset(d.input) {
		all = append(all, d)
	}
	return all
}

// origin returns the topic at the start of a dataset's chain.
func (p *draft) origin(d *dataset) string {
	chain := p.chain(d)
	return chain[len(chain)-1].input
}

// readsTopic reports whether a dataset gets records from a topic within its job.
func (p *draft) readsTopic(d *dataset) bool {
	in := p.dataset(d.input)
	return in == nil || d.partner == shopsTopic || in.job == d.job && p.readsTopic(in)
}

// columnsOf returns the names of those of an input that queries may use.
func (p *draft) columnsOf(input string) (names []string) {
	switch input {
	case "":
		return nil
	case shopsLookup:
		return []string{"staff"}
	case ordersWindow:
		return append(p.columnsOf(ordersTopic), "window_start")
	case ordersTopic, shopsTopic:
		for _, c := range map[string][]draftColumn{ordersTopic: p.orders, shopsTopic: p.shops}[input] {
			names = append(names, c.name)
		}
		return names
	}
	return p.dataset(input).columns()
}

// inputOf returns the input of a dataset that a column belongs to.
func (d *dataset) inputOf(c *syntax.Column) string {
	if c.Name[0].Name == "s" {
		return d.partner
	}
	return d.input
}

// prune removes the uses of columns that are gone, and expands each SELECT *.
func (p *draft) prune() {
	for _, d := range p.datasets {
		if d.star {
			d.tree.Items = selectOf(p.columnsOf(d.input)...).Items
		}
		isBroken := func(n syntax.Node) bool {
			return hasNode(n, func(c *syntax.Column) bool {
				return !slices.Contains(p.columnsOf(d.inputOf(c)), c.Name[1].Name)
			})
		}
		d.tree.Items = slices.DeleteFunc(d.tree.Items, func(item *syntax.SelectItem) bool {
			return !isPinned(item.Alias.Name) && isBroken(item)
		})
		for _, clause := range []*syntax.Expr{&d.tree.Where, &d.tree.Having, &d.tree.Qualify} {
			if isBroken(*clause) {
				*clause = nil
			}
		}
	}
}

// isValid reports whether Weir has to accept a draft whose queries DuckDB accepts.
func (p *draft) isValid() bool {
	for _, d := range p.datasets {
		in, names := p.dataset(d.input), d.columns()
		hasKey := d.isGrouped() && names[0] == "shop" && len(d.groupKeys()) == 1 || names[0] == "id"
		switch {
		case p.feeds(d.job, d.job, len(p.jobs)),
			len(slices.Compact(slices.Sorted(slices.Values(names)))) < len(names),
			d.partner == shopsLookup && d.input != ordersTopic,
			d.input == ordersWindow && (!d.isGrouped() || !d.has("window_start") || d.join != "" || d.tree.Distinct),
			d.stream && (in == nil || in.kind != flowDataset),
			d.star && d.kind != mirrorDataset && (d.kind != viewDataset || in == nil || in.kind != viewDataset),
			d.kind <= appendDataset && !d.isStateless(),
			d.kind <= flowDataset && d.join != "",
			(d.kind == upsertDataset || d.kind == sinkDataset) && !hasKey,
			d.kind == sinkDataset && p.readsTopic(d): // only tables have a coverage
			return false
		}
	}
	return true
}

// feeds reports whether one job reads from another, over a path of at most some jobs.
func (p *draft) feeds(from, to string, most int) bool {
	return most > 0 && slices.ContainsFunc(p.datasets, func(d *dataset) bool {
		in := p.dataset(d.input)
		return d.job != from && in != nil && in.job == from && (d.job == to || p.feeds(d.job, to, most-1))
	})
}

// passing returns a condition, which may be nil, with an alternative for each of its conjuncts.
func passing(condition, markers syntax.Expr) syntax.Expr {
	if both, ok := condition.(*syntax.Binary); ok && both.Op == "AND" {
		return &syntax.Binary{Op: "AND", Left: passing(both.Left, markers), Right: passing(both.Right, markers)}
	} else if condition == nil {
		return nil
	}
	return &syntax.Binary{Op: "OR", Left: condition, Right: markers}
}

// statement returns the whole tree of a query, given the texts of its input and its partner.
func (d *dataset) statement(input, partner string) *syntax.Select {
	tree, from := *d.tree, input+" AS i"
	if d.partner == shopsLookup {
		from += " " + d.join + " " + partner + " AS s ON i.era = s.shop"
	} else if d.join != "" {
		from += " " + d.join + " " + partner + " AS s ON i.shop = s.shop"
	}
	tree.From = parsed(syntax.ParseQuery("SELECT 1 FROM "+from, syntax.Spark)).Body.(*syntax.Select).From
	tree.Where, tree.Having = passing(tree.Where, exprOf("i.w > 0")), passing(tree.Having, exprOf("sum(i.w) > 0"))
	if d.isGrouped() {
		tree.GroupBy = d.groupKeys()
	}
	if d.input == ordersWindow {
		tree.GroupBy = append(tree.GroupBy, exprOf("i.window_end"))
	}
	return &tree
}

// query returns that of a dataset as the project's files have it.
func (p *draft) query(d *dataset) string {
	name := func(id string) string {
		if in := p.dataset(id); in != nil {
			return in.name
		} else if id == shopsLookup {
			return "mirror.shops FOR SYSTEM_TIME AS OF i.arrived"
		}
		return id
	}
	input := name(d.input)
	if d.stream {
		input = "STREAM " + input
	}
	tree := d.statement(input, name(d.partner))
	if d.star {
		tree.Items = []*syntax.SelectItem{{X: &syntax.Star{Table: syntax.Name{{Name: "i"}}}}}
	}
	if trap := exprOf("1 %% (i.w - %d) >= 0", d.trap); d.trap != 0 && tree.Where != nil {
		tree.Where = &syntax.Binary{Op: "AND", Left: tree.Where, Right: trap}
	} else if d.trap != 0 {
		tree.Where = trap
	}
	const windows = "FROM TABLE(TUMBLE(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' MINUTE))"
	return strings.Replace(sqlOf(tree), "FROM "+ordersWindow, windows, 1)
}

// declaration returns the columns of a CREATE TABLE.
func declaration(columns []draftColumn) string {
	var all []string
	for _, c := range columns {
		all = append(all, c.name+" "+c.cast)
		if c.required {
			all[len(all)-1] += " NOT NULL"
		}
	}
	return strings.Join(all, ", ")
}

// flowFields returns the fields of a flow's source. The first is its key.
func flowFields(columns []draftColumn) string {
	var all []string
	for i, c := range columns {
		dataType := strings.Replace(strings.ToLower(c.cast), "bigint", "long", 1)
		if i > 0 && !c.required {
			dataType += "?"
		}
		all = append(all, fmt.Sprintf("%s: %q", c.name, dataType))
	}
	return strings.Join(all, ", ")
}

// A draftSite is what the files of a draft say about the systems around the project.
type draftSite struct {
	cluster     string
	partitions  int
	parallelism int
	archive     bool
	postgres    string // the options of the mirror's source; empty for a topic of Debezium events
	redis       string // the URL; empty for topics
	prefix      string // of the keys in Redis
}

func (p *draft) files(site draftSite) map[string]string {
	files, options := map[string]string{}, ""
	if site.archive {
		options = "  shop-archive: {checkpoint_interval: 500ms}\n"
	}
	for _, d := range p.datasets {
		job := p.jobs[d.job]
		if !d.isSQL() {
			files[job.file+".yaml"] = p.flow(d, site)
			continue
		}
		text := files[job.file+".sql"]
		if text == "" {
			options += fmt.Sprintf("  %s: {parallelism: %d}\n", job.name, site.parallelism)
			text = "-- " + job.comment + "\n" + map[string]string{
				"drop":  "SET 'errors' = 'drop';\n",
				"delta": "SET 'errors' = 'delta'; SET 'errors.table' = 'errors." + d.job + "';\n",
			}[p.errors]
			if job.file != job.name {
				text += "SET 'pipeline.name' = '" + job.name + "';\n"
			}
		}
		for _, source := range p.sources(d) {
			if !strings.Contains(text, source) {
				text += source
			}
		}
		files[job.file+".sql"] = text + p.statements(d, site)
	}
	files["weir.yaml"] = fmt.Sprintf("project: shop\ndialect: spark\narchive: %v\ntopics: {orders: {partitions: %d}}\n"+
		"external: ['topic:shops', 'topic:online']\nenvironments: {prod: {cluster: %q}}\njobs:\n%s",
		site.archive, site.partitions, site.cluster, options)
	for now, was := range p.renamed { // an edit declares at most one
		files["weir.yaml"] += fmt.Sprintf("renamed: {%s: %s}\n", now, was)
	}
	return files
}

// sources returns the statements that declare the topics of a query.
func (p *draft) sources(d *dataset) (all []string) {
	if d.input == ordersTopic || d.input == ordersWindow {
		text := "CREATE TABLE orders (" + declaration(p.orders) + ", ts TIMESTAMP, arrived AS PROCTIME(), " +
			"WATERMARK FOR ts AS ts - INTERVAL '1' SECOND) " +
			"WITH ('connector' = 'kafka', 'topic' = 'orders', 'format' = 'json'"
		for _, name := range slices.Sorted(maps.Keys(p.options)) {
			text += fmt.Sprintf(", '%s' = '%s'", name, p.options[name])
		}
		all = append(all, text+");\n")
	}
	if d.input == shopsTopic || d.partner == shopsTopic {
		all = append(all, "CREATE TABLE shops ("+declaration(p.shops)+", PRIMARY KEY (shop) NOT ENFORCED) "+
			"WITH ('connector' = 'kafka', 'topic' = 'shops', 'format' = 'debezium-json');\n")
	}
	return all
}

func (p *draft) flow(d *dataset, site draftSite) string {
	job := p.jobs[d.job]
	text := fmt.Sprintf("# %s\nflow: %s\n", job.comment, job.name)
	if d.kind == mirrorDataset && site.postgres != "" {
		return text + "source: {postgres: {" + site.postgres + ", tables: [shops]}}\n" +
			"sink: {delta: {table: \"mirror.{table}\"}}\n"
	} else if d.kind == mirrorDataset {
		return text + fmt.Sprintf("source: {kafka: {topic: shops, envelope: debezium, fields: {%s}}}\n"+
			"steps: [{select: [%s]}]\nsink: {delta: {table: mirror.shops, key: shop}}\n",
			flowFields(p.shops), strings.Join(d.columns(), ", "))
	}
	tree := syntax.Rewrite(d.statement(ordersTopic, ""), func(n syntax.Node) syntax.Node {
		if c, ok := n.(*syntax.Column); ok {
			c.Name = c.Name[1:]
		}
		return n
	})
	text += "source: {kafka: {topic: orders, fields: {" + flowFields(p.orders) + "}}}\nsteps:\n"
	if tree.Where != nil {
		text += fmt.Sprintf("  - where: %q\n", sqlOf(tree.Where))
	}
	var list []string
	for _, item := range tree.Items {
		list = append(list, fmt.Sprintf("%s: %q", item.Alias.Name, sqlOf(item.X)))
	}
	return text + "  - select: {" + strings.Join(list, ", ") + "}\nsink: {delta: " + d.name + "}\n" +
		map[string]string{"drop": "errors: drop\n", "delta": "errors: {delta: errors." + d.job + "}\n"}[p.errors]
}

func (p *draft) statements(d *dataset, site draftSite) string {
	if d.kind == viewDataset {
		return "CREATE MATERIALIZED VIEW " + d.name + " AS " + p.query(d) + ";\n"
	}
	var columns []draftColumn
	for _, item := range d.tree.Items {
		c := draftColumn{name: item.Alias.Name, cast: "DOUBLE"}
		if cast, ok := item.X.(*syntax.Cast); ok {
			c.cast = sqlOf(cast.Type)
		} else if isPinned(c.name) {
			c.cast = "BIGINT"
		} else if isText(c.name) {
			c.cast = "STRING"
		}
		columns = append(columns, c)
	}
	list, connector := declaration(columns), "'delta', 'table' = '"+d.name+"'"
	if d.kind != appendDataset {
		list += ", PRIMARY KEY (" + columns[0].name + ") NOT ENFORCED"
	}
	if d.kind == sinkDataset && site.redis != "" {
		connector = fmt.Sprintf("'redis', 'url' = '%s', 'key' = '%s:%s:{%s}'",
			site.redis, site.prefix, d.name, columns[0].name)
	} else if d.kind == sinkDataset {
		connector = "'upsert-kafka', 'topic' = '" + d.name + "', 'key.format' = 'json', 'value.format' = 'json'"
	}
	return fmt.Sprintf("CREATE TABLE %s (%s) WITH ('connector' = %s);\nINSERT INTO %[1]s %[4]s;\n",
		d.id, list, connector, p.query(d))
}
