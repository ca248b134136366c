package jobs

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

const textForm = "upper($)"

// draftColumns returns columns that are written as NAME, NAME:TYPE, s.NAME or NAME=FUNCTION/SOURCE.
func draftColumns(list string) (all []draftColumn) {
	for text := range strings.FieldsSeq(list) {
		var c draftColumn
		text, c.joined = strings.CutPrefix(text, "s.")
		text, c.cast, _ = strings.Cut(text, ":")
		name, call, isCall := strings.Cut(text, "=")
		c.id, c.name, c.source = name, name, name
		if isCall {
			c.function, c.source, _ = strings.Cut(call, "/")
		}
		all = append(all, c)
	}
	return all
}

// firstDraft returns a project with a flow, a mirror, three layers of views and up to two keyed sinks.
func firstDraft(r *rand.Rand) *draft {
	p := &draft{jobs: map[string]draftJob{}}
	add := func(kind datasetKind, name, job, input, columns string) *dataset {
		d := &dataset{kind: kind, name: name, job: job, input: input, columns: draftColumns(columns)}
		d.id = name[strings.Index(name, ".")+1:]
		p.datasets = append(p.datasets, d)
		if job != "" {
			p.jobs[job] = draftJob{job, job, "first"}
		}
		return d
	}
	const plain, totals = "id shop qty price w", "shop n=count/ total=sum/qty w=sum/w"
	add(topicDataset, "orders", "", "", "id:BIGINT shop:BIGINT qty:INT price:INT tag:STRING w:BIGINT")
	add(mirrorDataset, "mirror.shops", "", "", "shop:BIGINT region:STRING staff:INT")
	add(flowDataset, "bronze.landed", "landing", "orders", plain)
	add(viewDataset, "bronze.events", "bronze", "orders", plain)
	switch r.IntN(5) {
	case 0:
		add(viewDataset, "bronze.minutes", "bronze", "orders", totals).windowed = true
	case 1:
		add(viewDataset, "bronze.located", "bronze", "orders", plain+" s.region").join = pick(r, "JOIN", "LEFT JOIN")
	case 2:
		add(sinkDataset, "recent", "bronze", "orders", "id qty w")
	default:
		add(viewDataset, "bronze.counts", "bronze", pick(r, "orders", "orders", "events"), totals)
	}
	sales := add(viewDataset, "silver.sales", "silver", pick(r, "events", "events", "landed"), plain+" s.region")
	sales.join = pick(r, "", "JOIN", "LEFT JOIN")
	sales.star = sales.input == "events" && r.IntN(5) == 0
	add(viewDataset, "gold.totals", "gold", "sales", totals)
	add(sinkDataset, "online", pick(r, "gold", "silver"), "sales", pick(r, totals, "id qty region w"))
	p.prune()
	return p
}

// An edit is one step of a history.
type edit struct {
	kind   string
	draft  *draft
	expire bool // retention deletes records before the apply
	back   int  // the number of the edit whose files come back, for the kind go-back
}

// An editor draws a history. Each kind of edit changes its draft, and reports whether it was applicable.
type editor struct {
	*draft
	r       *rand.Rand
	history []edit
	names   int
	back    int
}

var editKinds = []struct {
	name   string
	weight int
	change func(*editor) bool
}{
	{"add-column", 4, (*editor).addColumn},
	{"drop-column", 3, (*editor).dropColumn},
	{"rename-column", 3, (*editor).renameColumn},
	{"retype-column", 3, (*editor).retypeColumn},
	{"expression", 1, (*editor).changeExpression},
	{"filter", 3, func(e *editor) bool { return e.changeFilter(pick(e.r, e.outputs()...)) }},
	{"join", 2, (*editor).changeJoin},
	{"aggregate", 3, (*editor).changeAggregate},
	{"add-view", 1, (*editor).addView},
	{"remove-view", 1, (*editor).removeView},
	{"rename-view", 2, (*editor).renameView},
	{"rename-job", 1, (*editor).renameJob},
	{"rename-file", 1, (*editor).renameFile},
	{"split", 2, (*editor).split},
	{"merge", 2, (*editor).merge},
	{"fail-now", 1, func(e *editor) bool { return e.setTrap(marker(len(e.history)-1, lastMarker)) }},
	{"fail-later", 1, func(e *editor) bool { return e.setTrap(marker(len(e.history)+1, poisonMarker)) }},
	{"database", 2, (*editor).changeDatabase},
	{"go-back", 3, (*editor).goBack},
}

const editsPerHistory = 10

// randomEdits returns the first draft of a seed and its edits. off names kinds that are left out.
func randomEdits(seed uint64, off []string) []edit {
	e := &editor{r: rand.New(rand.NewPCG(seed, 6))}
	e.draft = firstDraft(e.r)
	e.datasets = e.where(func(d *dataset) bool { return d.kind != sinkDataset || !slices.Contains(off, "sinks") })
	e.history = []edit{{kind: "create", draft: e.draft}}
	var kinds []int
	for i, k := range editKinds {
		if !slices.Contains(off, k.name) {
			kinds = append(kinds, slices.Repeat([]int{i}, k.weight)...)
		}
	}
	for len(e.history) <= editsPerHistory {
		last, kind := e.history[len(e.history)-1], editKinds[pick(e.r, kinds...)]
		if last.isFailing() {
			kind.name, kind.change = "fix", (*editor).fix
		}
		for range 20 {
			e.draft = last.draft.clone()
			if !kind.change(e) {
				continue
			}
			e.prune()
			if e.isValid() && !maps.Equal(e.files(draftSite{}), last.draft.clone().files(draftSite{})) {
				expire := e.r.IntN(6) == 0 && !slices.Contains(off, "retention")
				e.history = append(e.history, edit{kind.name, e.draft, expire, e.back})
				break
			}
		}
	}
	return e.history
}

func (e edit) isFailing() bool { return strings.HasPrefix(e.kind, "fail-") }

func (e *editor) newName(prefix string) string {
	e.names++
	return fmt.Sprint(prefix, e.names)
}

func (e *editor) someView() *dataset {
	return pick(e.r, e.where(func(d *dataset) bool { return d.kind == viewDataset })...)
}

func (e *editor) someColumn() (*dataset, *draftColumn) {
	d := pick(e.r, e.outputs()...)
	return d, &d.columns[e.r.IntN(len(d.columns))]
}

func (e *editor) someForm() string { return pick(e.r, "", "", "($ * 2)", "($ + 1)", textForm) }

// extend adds a column to a dataset, and often to the layers that follow.
func (e *editor) extend(d *dataset, c draftColumn) {
	in, source := e.sourceOf(d, c)
	if d.isGrouped() && e.typeOf(in, *source) != "STRING" {
		c.function = pick(e.r, "sum", "min", "max")
	} else if d.isGrouped() && !d.hasFreeKeys() {
		return
	}
	d.columns = slices.Insert(d.columns, 1+e.r.IntN(len(d.columns)), c)
	for _, reader := range e.readers(d) {
		if e.r.IntN(4) > 0 {
			e.extend(reader, draftColumn{id: c.id, name: c.name, source: c.id})
		}
	}
}

func (d *dataset) hasFreeKeys() bool { return d.kind == viewDataset && !d.windowed }

func (e *editor) addColumn() bool {
	d, name := pick(e.r, e.outputs()...), e.newName("c")
	c := draftColumn{id: name, name: name, form: e.someForm(), joined: d.join != "" && e.r.IntN(3) == 0}
	in, _ := e.sourceOf(d, c)
	c.source = pick(e.r, in.columns...).id
	e.extend(d, c)
	return c.source != "w"
}

func (e *editor) dropColumn() bool {
	d, c := e.someColumn()
	dropped := *c
	d.columns = slices.DeleteFunc(d.columns, func(c draftColumn) bool { return c == dropped })
	return !dropped.isPinned()
}

func (e *editor) renameColumn() bool {
	d, c := e.someColumn()
	if c.id == "w" || c.isPinned() && d.kind != viewDataset { // a flow would leave keys null in its old rows
		return false
	}
	c.name = e.newName("c")
	for _, reader := range e.readers(d) {
		if same := reader.column(c.id); same != nil && reader.kind == viewDataset && e.r.IntN(3) > 0 {
			same.name = c.name
		}
	}
	return true
}

func (e *editor) retypeColumn() bool {
	if e.r.IntN(5) == 0 {
		e.dataset("orders").column(pick(e.r, "qty", "price")).cast = pick(e.r, "INT", "BIGINT", "DOUBLE")
		return true
	}
	d, c := e.someColumn()
	was := e.typeOf(d, *c)
	c.cast = pick(e.r, "INT", "BIGINT", "DOUBLE", "DECIMAL(12,2)", "STRING")
	return !c.isPinned() && c.cast != was && (c.cast != "STRING" || strings.HasSuffix(was, "INT"))
}

func (e *editor) changeExpression() bool {
	_, c := e.someColumn()
	c.form = e.someForm()
	return !c.isPinned() && c.source != ""
}

func (e *editor) changeFilter(d *dataset) bool {
	d.filter, d.remainder = pick(e.r, e.dataset(d.input).columns...).id, e.r.IntN(3)
	if d.filter == "w" {
		d.filter = ""
	}
	return true
}

func (e *editor) changeJoin() bool {
	d := pick(e.r, e.where((*dataset).isSQL)...)
	was := d.join
	d.join = pick(e.r, "", "JOIN", "LEFT JOIN")
	if was == "" {
		name, source := e.newName("c"), pick(e.r, e.dataset("shops").columns...).id
		e.extend(d, draftColumn{id: name, name: name, source: source, joined: true})
	}
	return d.join != was
}

func (e *editor) changeAggregate() bool {
	d, c := e.someColumn()
	switch e.r.IntN(3) {
	case 0:
		d.having = pick(e.r, 0, 2, 3, 5)
		return d.isGrouped() && !d.windowed
	case 1:
		name, source := e.newName("c"), pick(e.r, e.dataset(d.input).columns...).id
		d.columns = append(d.columns, draftColumn{id: name, name: name, source: source})
		return d.isGrouped() && d.hasFreeKeys() && source != "w"
	}
	was := c.function
	c.function = pick(e.r, "sum", "min", "max")
	return was != "" && c.source != "" && !c.isPinned() && !d.windowed
}

func (e *editor) addView() bool {
	in, id := pick(e.r, e.datasets...), e.newName("v")
	d := &dataset{kind: viewDataset, id: id, name: "gold." + id, job: e.someView().job, input: in.id}
	d.columns = draftColumns(pick(e.r, "shop qty total w", "shop n=count/ most=max/qty w=sum/w", "n=count/ w=sum/w"))
	e.datasets = append(e.datasets, d)
	return in.kind != mirrorDataset && in.kind != sinkDataset
}

func (e *editor) removeView() bool {
	removed := e.someView()
	e.datasets = e.where(func(d *dataset) bool { return d != removed })
	return len(e.readers(removed)) == 0
}

// renameView must declare the rename only if the query changes too.
func (e *editor) renameView() bool {
	d := e.someView()
	was := d.name
	d.name = e.newName(pick(e.r, "silver.v", "gold.v"))
	if e.r.IntN(2) == 0 {
		e.renamed[d.name] = was
		return e.r.IntN(2) == 0 || e.changeFilter(d)
	}
	return true
}

func (e *editor) renameJob() bool {
	id, name := pick(e.r, e.outputs()...).job, e.newName("job")
	if e.r.IntN(3) == 0 {
		e.renamed[name] = e.jobs[id].name
	}
	e.jobs[id] = draftJob{name, name, e.jobs[id].comment}
	return true
}

func (e *editor) renameFile() bool {
	id := pick(e.r, e.outputs()...).job
	e.jobs[id] = draftJob{e.jobs[id].name, e.newName("more/file"), pick(e.r, "first", "moved")}
	return true
}

// canMove reports whether an output may go to another job. A sink that reads the topic could not write all rows again.
func (d *dataset) canMove() bool { return d.kind == viewDataset || d.isSQL() && d.input != "orders" }

func (e *editor) split() bool {
	d, name := pick(e.r, e.where((*dataset).canMove)...), e.newName("job")
	was := d.job
	d.job, e.jobs[name] = name, draftJob{name, name, "split"}
	return slices.ContainsFunc(e.datasets, func(d *dataset) bool { return d.job == was })
}

func (e *editor) merge() bool {
	from, to := pick(e.r, e.where((*dataset).isSQL)...).job, e.someView().job
	for _, d := range e.where(func(d *dataset) bool { return d.job == from }) {
		if d.job = to; !d.canMove() {
			return false
		}
	}
	return true
}

// setTrap lets a view divide by zero at a marker.
func (e *editor) setTrap(marker int64) bool {
	d := e.someView()
	d.trap = marker
	for in := e.dataset(d.input); in != nil; in = e.dataset(in.input) {
		if in.isGrouped() {
			return false
		}
	}
	return len(e.history) < editsPerHistory
}

func (e *editor) fix() bool {
	d := e.where(func(d *dataset) bool { return d.trap != 0 })[0]
	d.trap = 0
	return e.r.IntN(3) == 0 || e.changeFilter(d)
}

// changeDatabase alters the table shops, and adapts the queries that use it.
func (e *editor) changeDatabase() bool {
	shops, name := e.dataset("shops"), e.newName("c")
	i := 1 + e.r.IntN(len(shops.columns)-1)
	switch c := &shops.columns[i]; e.r.IntN(4) {
	case 0:
		shops.columns = slices.Delete(shops.columns, i, i+1)
		return len(shops.columns) > 1
	case 1:
		c.name = name
	case 2:
		c.cast = strings.NewReplacer("BIGINT", "DOUBLE", "INT", "BIGINT").Replace(c.cast)
	default:
		shops.columns = append(shops.columns, draftColumn{id: name, name: name, cast: pick(e.r, "INT", "STRING")})
		for _, d := range e.where(func(d *dataset) bool { return d.join != "" }) {
			id := e.newName("c")
			e.extend(d, draftColumn{id: id, name: id, source: name, joined: true})
		}
	}
	return true
}

// goBack returns to one of the last three drafts, if that worked and fits today's database.
func (e *editor) goBack() bool {
	e.back = max(0, len(e.history)-pick(e.r, 2, 2, 3, 4))
	shops, earlier := e.dataset("shops"), e.history[e.back]
	e.draft = earlier.draft.clone()
	return !earlier.isFailing() && slices.Equal(shops.columns, e.dataset("shops").columns)
}
