package jobs

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A draft is one version of the project that TestRandomEdits edits. Its parts refer to each other by ids, which a
// rename does not change.
type draft struct {
	datasets []*dataset // each after its input
	jobs     map[string]draftJob
	renamed  map[string]string // the declaration in weir.yaml
}

type draftJob struct{ name, file, comment string }

type datasetKind int

const (
	topicDataset datasetKind = iota
	mirrorDataset
	flowDataset
	viewDataset
	sinkDataset // its first column is its key
)

// A dataset is an input or an output of a draft. An output is a query over one dataset, which may be joined with shops.
//
// Each output has the column w. It is 0 in most records, and a distinct power of two in each marker record. Markers
// pass every filter and join, so the sum of w tells which of them a version of an output reflects.
type dataset struct {
	kind           datasetKind
	id, name, job  string
	input, join    string
	columns        []draftColumn
	star, windowed bool

	filter    string // the id of a column of the input
	remainder int    // that the filter rejects
	having    int    // the least value of the column n
	trap      int64  // the marker at which the query fails
}

type draftColumn struct {
	id, name string
	source   string // the id of a column of the input, or of shops; empty for count(*)
	joined   bool
	form     string // an expression over the source, which is written as $
	function string // the aggregate
	cast     string // of an input: its type
}

// isPinned reports whether the column is one that keys, joins or markers need.
func (c draftColumn) isPinned() bool { return slices.Contains([]string{"id", "shop", "w"}, c.id) }

func (d *dataset) column(id string) *draftColumn {
	if i := slices.IndexFunc(d.columns, func(c draftColumn) bool { return c.id == id }); i >= 0 {
		return &d.columns[i]
	}
	return nil
}

func (d *dataset) isGrouped() bool { return d.column("w").function != "" }
func (d *dataset) isSQL() bool     { return d.kind >= viewDataset }

func (p *draft) clone() *draft {
	next := &draft{jobs: maps.Clone(p.jobs), renamed: map[string]string{}}
	for _, d := range p.datasets {
		d = new(*d)
		d.columns = slices.Clone(d.columns)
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

func (p *draft) outputs() []*dataset {
	return p.where(func(d *dataset) bool { return d.kind >= flowDataset })
}

func (p *draft) readers(of *dataset) []*dataset {
	return p.where(func(d *dataset) bool { return d.input == of.id })
}

// readsTopic reports whether an output gets its records from the topic within its job, so that retention concerns it.
func (p *draft) readsTopic(d *dataset) bool {
	in := p.dataset(d.input)
	return in.kind == topicDataset || in.job == d.job && p.readsTopic(in)
}

// sourceOf returns the column that another one is computed from, or nil, and its dataset.
func (p *draft) sourceOf(d *dataset, c draftColumn) (*dataset, *draftColumn) {
	in := p.dataset(d.input)
	if c.joined {
		in = p.dataset("shops")
	}
	return in, in.column(c.source)
}

// typeOf returns the type of a column, apart from the widening by sums and products.
func (p *draft) typeOf(d *dataset, c draftColumn) string {
	if c.cast != "" || c.source == "" {
		return cmp.Or(c.cast, "BIGINT")
	}
	in, source := p.sourceOf(d, c)
	return p.typeOf(in, *source)
}

// prune removes the uses of columns that are gone, and expands each SELECT *.
func (p *draft) prune() {
	for _, d := range p.outputs() {
		in := p.dataset(d.input)
		if d.star {
			d.columns = nil
			for _, c := range in.columns {
				d.columns = append(d.columns, draftColumn{id: c.id, name: c.name, source: c.id})
			}
		}
		d.columns = slices.DeleteFunc(d.columns, func(c draftColumn) bool {
			_, source := p.sourceOf(d, c)
			return c.source != "" && source == nil || c.joined && d.join == ""
		})
		if in.column(d.filter) == nil {
			d.filter = ""
		}
		if d.column("n") == nil {
			d.having = 0
		}
	}
}

// isValid reports whether the draft is a correct project for which the oracle can compute every way.
func (p *draft) isValid() bool {
	for _, d := range p.outputs() {
		in := p.dataset(d.input)
		if !p.hasValidColumns(d) || d.join != "" && in.column("shop") == nil || p.feeds(d.job, d.job, len(p.jobs)) {
			return false
		}
		if !p.readsTopic(d) {
			continue
		}
		// Between the topic and an output, one job has at most one operator with state.
		if in.isGrouped() || in.join != "" || d.isGrouped() && (d.join != "" || d.column("shop") == nil) {
			return false
		}
		if d.kind == sinkDataset && (d.join != "" || in.kind != topicDataset) {
			return false
		}
	}
	return true
}

func (p *draft) hasValidColumns(d *dataset) bool {
	isText := func(d *dataset, c *draftColumn) bool { return c != nil && p.typeOf(d, *c) == "STRING" }
	for i, c := range d.columns {
		repeats := func(o draftColumn) bool {
			return o.id == c.id || o.name == c.name ||
				o.source == c.source && o.joined == c.joined && o.form == c.form && o.function == c.function
		}
		needsNumber := c.function != "" || c.cast != "" || c.form != "" && c.form != textForm
		text := isText(p.sourceOf(d, c))
		if slices.ContainsFunc(d.columns[:i], repeats) || text && needsNumber || !text && c.form == textForm {
			return false
		}
	}
	in := p.dataset(d.input)
	return !isText(in, in.column(d.filter))
}

// feeds reports whether one job reads from another, over a path of at most some jobs.
func (p *draft) feeds(from, to string, most int) bool {
	return most > 0 && slices.ContainsFunc(p.outputs(), func(d *dataset) bool {
		return d.job != from && p.dataset(d.input).job == from && (d.job == to || p.feeds(d.job, to, most-1))
	})
}

func formed(form, value string) string { return strings.ReplaceAll(cmp.Or(form, "$"), "$", value) }

func castTo(value, to string) string {
	if to == "" {
		return value
	}
	return "CAST(" + value + " AS " + to + ")"
}

// expression returns a column as the project's files have it. prefix qualifies the columns of the input.
func (p *draft) expression(d *dataset, c draftColumn, prefix string) string {
	value := "*"
	if c.joined {
		prefix = "s."
	}
	if _, source := p.sourceOf(d, c); source != nil {
		value = formed(c.form, prefix+source.name)
	}
	if c.function != "" {
		value = c.function + "(" + value + ")"
	}
	return castTo(value, c.cast)
}

func (p *draft) conditions(d *dataset, prefix string) (all []string) {
	if c := p.dataset(d.input).column(d.filter); c != nil {
		all = append(all, fmt.Sprintf("(%s%s %% 3 <> %d OR %[1]sw > 0)", prefix, c.name, d.remainder))
	}
	if d.trap != 0 {
		all = append(all, fmt.Sprintf("1 %% (%sw - %d) >= 0", prefix, d.trap))
	}
	return all
}

func (p *draft) query(d *dataset) string {
	in := p.dataset(d.input)
	from := in.name + " i"
	var list, keys []string
	for _, c := range d.columns {
		list = append(list, p.expression(d, c, "i.")+" AS "+c.name)
		if d.isGrouped() && c.function == "" {
			keys = append(keys, p.expression(d, c, "i."))
		}
	}
	if d.star {
		list = []string{"i.*"}
	}
	if d.windowed {
		from = "TABLE(TUMBLE(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' MINUTE)) i"
		list, keys = append(list, "window_start"), append(keys, "window_start", "window_end")
	}
	text := "SELECT " + strings.Join(list, ", ") + " FROM " + from
	if d.join != "" {
		text += " " + d.join + " mirror.shops s ON i." + in.column("shop").name + " = s.shop"
	}
	if all := p.conditions(d, "i."); all != nil {
		text += " WHERE " + strings.Join(all, " AND ")
	}
	if keys != nil {
		text += " GROUP BY " + strings.Join(keys, ", ")
	}
	if d.having > 0 {
		text += fmt.Sprintf(" HAVING count(*) >= %d OR sum(i.w) > 0", d.having)
	}
	return text
}

// declaration returns the columns of a CREATE TABLE.
func (p *draft) declaration(d *dataset) string {
	var all []string
	for _, c := range d.columns {
		all = append(all, c.name+" "+p.typeOf(d, c))
	}
	return strings.Join(all, ", ")
}

// flowFields returns the fields of a flow's source.
func (d *dataset) flowFields() string {
	var all []string
	for _, c := range d.columns {
		dataType := strings.Replace(strings.ToLower(c.cast), "bigint", "long", 1)
		all = append(all, fmt.Sprintf(`%s: "%s?"`, c.name, dataType))
	}
	return strings.Replace(strings.Join(all, ", "), "?", "", 1)
}

// A draftSite is what the files of a draft say about the systems around the project.
type draftSite struct {
	cluster     string
	partitions  int
	parallelism int
	postgres    string // the options of the mirror's source; empty for a topic of Debezium events
	redis       string // the URL; empty for topics
	prefix      string // of the keys in Redis
}

func (p *draft) files(site draftSite) map[string]string {
	topic, shops := p.dataset("orders"), p.dataset("shops")
	files := map[string]string{"mirror.yaml": fmt.Sprintf(
		"flow: mirror\nsource: {postgres: {%s, tables: [shops]}}\nsink: {delta: {table: \"mirror.{table}\"}}\n",
		site.postgres)}
	if site.postgres == "" {
		var list []string
		for _, c := range shops.columns {
			list = append(list, c.name)
		}
		files["mirror.yaml"] = fmt.Sprintf("flow: mirror\n"+
			"source: {kafka: {topic: shops, envelope: debezium, fields: {%s}}}\nsteps: [{select: [%s]}]\n"+
			"sink: {delta: {table: mirror.shops, key: shop}}\n", shops.flowFields(), strings.Join(list, ", "))
	}
	options := ""
	for _, d := range p.outputs() {
		job := p.jobs[d.job]
		if d.kind == flowDataset {
			files[job.file+".yaml"] = p.flow(d)
			continue
		}
		text := files[job.file+".sql"]
		if text == "" {
			options += fmt.Sprintf("  %s: {parallelism: %d}\n", job.name, site.parallelism)
			text = "-- " + job.comment + "\n"
			if job.file != job.name {
				text += "SET 'pipeline.name' = '" + job.name + "';\n"
			}
		}
		if d.input == topic.id && !strings.Contains(text, "CREATE TABLE orders") {
			text += "CREATE TABLE orders (" + p.declaration(topic) + ", ts TIMESTAMP, " +
				"WATERMARK FOR ts AS ts - INTERVAL '1' SECOND) WITH ('connector' = 'kafka', 'topic' = 'orders');\n"
		}
		files[job.file+".sql"] = text + p.statements(d, site)
	}
	files["weir.yaml"] = fmt.Sprintf("project: shop\ndialect: spark\ntopics: {orders: {partitions: %d}}\n"+
		"external: ['topic:shops', 'topic:online', 'topic:recent']\nenvironments: {prod: {cluster: %q}}\njobs:\n%s",
		site.partitions, site.cluster, options)
	for now, was := range p.renamed { // an edit declares at most one
		files["weir.yaml"] += fmt.Sprintf("renamed: {%s: %s}\n", now, was)
	}
	return files
}

func (p *draft) flow(d *dataset) string {
	job := p.jobs[d.job]
	text := fmt.Sprintf("# %s\nflow: %s\nsource: {kafka: {topic: orders, fields: {%s}}}\nsteps:\n",
		job.comment, job.name, p.dataset("orders").flowFields())
	for _, condition := range p.conditions(d, "") {
		text += fmt.Sprintf("  - where: %q\n", condition)
	}
	var list []string
	for _, c := range d.columns {
		list = append(list, fmt.Sprintf("%s: %q", c.name, p.expression(d, c, "")))
	}
	return text + "  - select: {" + strings.Join(list, ", ") + "}\nsink: {delta: " + d.name + "}\n"
}

func (p *draft) statements(d *dataset, site draftSite) string {
	if d.kind == viewDataset {
		return "CREATE MATERIALIZED VIEW " + d.name + " AS " + p.query(d) + ";\n"
	}
	key := d.columns[0].name
	connector := "'upsert-kafka', 'topic' = '" + d.name + "', 'key.format' = 'json', 'value.format' = 'json'"
	if site.redis != "" {
		connector = fmt.Sprintf("'redis', 'url' = '%s', 'key' = '%s:%s:{%s}'", site.redis, site.prefix, d.name, key)
	}
	return fmt.Sprintf("CREATE TABLE %s (%s, PRIMARY KEY (%s) NOT ENFORCED) WITH ('connector' = %s);\n"+
		"INSERT INTO %[1]s %[5]s;\n", d.name, p.declaration(d), key, connector, p.query(d))
}
